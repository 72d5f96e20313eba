// What pages do beyond htmx. Each works without it too, by a link or a form.
"use strict";

// The four words of the door come to the page while the button is held, and leave with the finger.
function holdWords(button) {
  const slip = document.getElementById("slip");
  const empty = slip.innerHTML;
  let held = false;
  const show = async (event) => {
    event.preventDefault();
    // The page may move under the finger, as the words come or a neighbour does something.
    if (event.pointerId !== undefined) button.setPointerCapture(event.pointerId);
    held = true;
    const answer = await fetch(button.href);
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    if (!held) return;
    slip.replaceChildren(...page.getElementById("slip").childNodes);
    slip.classList.add("shown");
  };
  const hide = () => {
    held = false;
    slip.innerHTML = empty;
    slip.classList.remove("shown");
  };
  button.addEventListener("pointerdown", show);
  button.addEventListener("keydown", (event) => {
    if (!event.repeat && (event.key === "Enter" || event.key === " ")) show(event);
  });
  for (const end of ["pointerup", "pointerleave", "pointercancel", "keyup", "blur"]) {
    button.addEventListener(end, hide);
  }
  // A link that is held would be opened, dragged, or asked what to do with it.
  for (const usual of ["click", "dragstart", "contextmenu"]) {
    button.addEventListener(usual, (event) => event.preventDefault());
  }
}

// A photo that nobody could give comes as one clear pixel, and is asked for again. That needs another
// address: of one that it has had, a page asks no second time.
document.addEventListener("load", (event) => {
  const photo = event.target;
  if (!(photo instanceof HTMLImageElement) || photo.naturalWidth > 1) return;
  const address = new URL(photo.src);
  const tries = Number(address.searchParams.get("again")) + 1;
  address.searchParams.set("again", tries);
  if (tries < 7) setTimeout(async () => {
    if (await isOurNode()) photo.src = address.href;
  }, 3000 * 2 ** tries);
}, true);

// A second tap while the node is still at the first would end in a page about what is done already.
const PATIENCE_MS = 5000;
const sent = new WeakMap();
document.addEventListener("submit", (event) => {
  if (event.timeStamp - (sent.get(event.target) ?? -Infinity) < PATIENCE_MS) event.preventDefault();
  else sent.set(event.target, event.timeStamp);
});

// What is there to be copied is chosen whole by a tap, and copied by its button.
document.addEventListener("focusin", (event) => {
  if (event.target.matches("input[readonly], textarea[readonly]")) event.target.select();
});
document.addEventListener("click", async (event) => {
  const button = event.target.closest("[data-copies]");
  if (!button) return;
  const field = document.getElementById(button.dataset.copies);
  field.select();
  // Browsers give pages without TLS no clipboard, but for those of their own computer.
  if (navigator.clipboard) await navigator.clipboard.writeText(field.value);
  else document.execCommand("copy");
  button.querySelector("span").textContent = button.dataset.done;
});

document.addEventListener("click", (event) => {
  if (event.target.closest("[data-prints]")) print();
  // A link to a mail opens the phone's own sharing, where there is one.
  const shared = event.target.closest("[data-shares]");
  if (!shared || !navigator.share) return;
  event.preventDefault();
  navigator.share({ text: document.getElementById(shared.dataset.shares).value }).catch(() => {});
});

// Chips filter at once. The address follows, so that "back" from a thing finds the same list.
document.addEventListener("change", ({ target }) => {
  if (!target.closest("[data-sifts]")) return;
  history.replaceState(null, "", `?${new URLSearchParams(new FormData(target.form))}`);
});

const prepared = new WeakSet();
function prepare() {
  for (const button of document.querySelectorAll("[data-copies], [data-prints]")) button.hidden = false;
  const button = document.getElementById("hold");
  if (!button || prepared.has(button)) return;
  prepared.add(button);
  holdWords(button);
}

prepare();
document.addEventListener("htmx:after:swap", prepare);

// Runs on the pages of a guest, whose node is hosted on a neighbour's machine. It stores the latest
// backup in the browser, shows the recovery phrase until the guest has written it down, and revokes
// the hosted device when the guest leaves.
import { localUrl } from "./host_requests.js";
import { rootOf, seal } from "./keys.js";
import {
  areOnPaper, areWordsBorrowed, areWordsKept, forgetCopy, forgetWords, isFirstVisit, keepCopy, keptWords, listWords,
  save, savedCopy, sealLink,
} from "./kept.js";

const { device, name } = document.body.dataset;
const SOON_MS = 300;

let due = 0;
function keepSoon() {
  if (location.pathname === "/sign-out") return;  // That page may be about to delete the backup.
  clearTimeout(due);
  // If the host is unreachable, the next change or page load tries again.
  due = setTimeout(() => keepCopy(device, name).catch(() => {}), SOON_MS);
}
for (const kind of ["offers", "trades"]) document.body.addEventListener(kind, keepSoon);
keepSoon();
navigator.serviceWorker?.register("/worker.js");

// Restore a listing or request that the guest left in order to set up a way to sign in.
const UNSENT = "passby-unsent-form";
function restoreUnsent({ action, position, values, notice }) {
  sessionStorage.removeItem(UNSENT);
  const form = document.querySelectorAll(`form[action="${CSS.escape(action)}"]`)[position];
  if (!form) return;
  const entered = new URLSearchParams(values);
  for (const field of values.length ? form.querySelectorAll(":is(input, select, textarea)[name]:not([type=hidden], [type=file])") : []) {
    if (field.matches("[type=radio], [type=checkbox]")) field.checked = entered.getAll(field.name).includes(field.value);
    else field.value = entered.get(field.name) ?? field.value;
    if (field.value !== field.defaultValue) field.closest("details")?.setAttribute("open", "");
    field.dispatchEvent(new Event("input", { bubbles: true }));
  }
  form.closest("details")?.setAttribute("open", "");
  // Outside the live regions, whose updates would remove it.
  document.querySelector("main").prepend(Object.assign(document.createElement("p"), { className: "bar away", role: "status", textContent: notice }));
}
const unsent = JSON.parse(sessionStorage.getItem(UNSENT));
if (unsent?.page === location.pathname) restoreUnsent(unsent);

// Show the backup link (see style.css) even if the storage is unreadable and has no phrase to add.
const [isUnwritten, isBorrowed] = await Promise.all([areWordsKept(device), areWordsBorrowed(device)]).finally(() => {
  delete document.body.dataset.keysLoading;
});
function remind() {
  for (const one of document.querySelectorAll("[data-unwritten]")) one.hidden = !isUnwritten;
  for (const reminder of document.querySelectorAll("[data-later-visit]")) reminder.hidden = isFirstVisit();
}
document.addEventListener("htmx:after:swap", remind);
remind();

// The phrase signs in, so a sign-in must not leave it behind on someone else's computer.
const signOut = document.querySelector("form[action='/sign-out']");
if (signOut) signOut.querySelector("[data-phrase-stays]").hidden = !isUnwritten || isBorrowed;
const notMyDevice = document.getElementById("not-my-device");
notMyDevice?.addEventListener("change", () => {
  if (isUnwritten && !isBorrowed) notMyDevice.checked &&= confirm(notMyDevice.dataset.warning);
});
notMyDevice?.removeAttribute("disabled");
signOut?.addEventListener("submit", async (event) => {
  event.preventDefault();
  const leavesNothing = notMyDevice.checked;
  try {
    if (leavesNothing || isBorrowed) await forgetWords(device);
    if (leavesNothing) await forgetCopy(device);
  } finally {
    signOut.submit();
  }
});

// The host's backup needs the recovery phrase. Add the phrase to the file until it is written down.
document.addEventListener("click", async (event) => {
  const link = event.target.closest("a[href='/node/copy']");
  if (!link || !isUnwritten) return;
  event.preventDefault();
  save(await savedCopy(device, await (await fetch(link.href)).blob()));
});

// Tell the node first: its record is what stops the reminders in the guest's other browsers.
async function confirmPhrase() {
  const answer = await fetch("/node/words", { method: "POST", body: new URLSearchParams() }).catch(() => null);
  document.getElementById("unrecorded").hidden = Boolean(answer?.ok);
  if (!answer?.ok) return;
  await forgetWords(device);
  location.assign(localUrl(new URLSearchParams(location.search).get("next"), "/node"));
}

// A browser that does not have the phrase can still check a copy against the account's root key.
const check = document.querySelector("form[data-root]");
check?.addEventListener("submit", async (event) => {
  event.preventDefault();
  const root = await rootOf(check.querySelector("textarea").value);
  const key = root && [...root.public].map((byte) => byte.toString(16).padStart(2, "0")).join("");
  const isRight = key === check.dataset.root;
  check.querySelector("[data-wrong]").hidden = isRight;
  if (isRight) await confirmPhrase();
});
check?.querySelector("button").removeAttribute("disabled");

const paper = document.querySelector("form[data-words=here]");
if (paper && isUnwritten) {
  const words = await keptWords(device);
  listWords(paper.querySelector("ol"), words);
  paper.hidden = false;
  document.querySelector("[data-words=gone]").hidden = true;
  for (const button of paper.querySelectorAll("button[type=button]")) {
    button.addEventListener("click", () => {
      for (const step of paper.querySelectorAll("[data-step]")) step.hidden = !step.hidden;
    });
  }
  paper.addEventListener("submit", async (event) => {
    event.preventDefault();
    const isRight = areOnPaper(words, paper);
    paper.querySelector("[data-wrong]").hidden = isRight;
    if (isRight) await confirmPhrase();
  });
}

const leaving = document.querySelector("form[data-seals]");
leaving?.addEventListener("submit", async (event) => {
  event.preventDefault();
  const { seals, seq, id } = leaving.dataset;
  const root = await rootOf(leaving.querySelector("textarea").value);
  leaving.querySelector("[data-wrong]").hidden = root !== null;
  if (!root) return;
  const link = sealLink(await seal(root, seals, Number(seq), id));
  // Show the revocation before sending it, because the host could withhold it from peers.
  const shown = document.getElementById("sealed");
  shown.querySelector("textarea").value = link;
  shown.querySelector("img").src = `/node/seal.svg?seal=${encodeURIComponent(link)}`;
  shown.hidden = false;
  leaving.hidden = true;
  fetch("/node/devices/seal", { method: "POST", body: new URLSearchParams({ seal: link }) }).catch(() => {});
});
// The button starts disabled, because without this script submitting would only discard the input.
leaving?.querySelector("button").removeAttribute("disabled");

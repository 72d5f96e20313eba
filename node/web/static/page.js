// Progressive enhancements beyond htmx. Without this script, each feature works by a link or a
// form.
"use strict";

// The node serves a photo that no peer could supply as one transparent pixel. Retry with
// exponential backoff, changing the URL each time because a page does not request the same image
// twice.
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

// Ignore a repeated submit while the first is in progress. It would lead to an "already done" page.
const PATIENCE_MS = 5000;
const sent = new WeakMap();
document.addEventListener("submit", (event) => {
  if (event.timeStamp - (sent.get(event.target) ?? -Infinity) < PATIENCE_MS) event.preventDefault();
  else sent.set(event.target, event.timeStamp);
});

// Select a read-only field's whole text on focus, and copy it when its button is clicked.
document.addEventListener("focusin", (event) => {
  if (event.target.matches("input[readonly], textarea[readonly]")) event.target.select();
});
document.addEventListener("click", async (event) => {
  const button = event.target.closest("[data-copies]");
  if (!button) return;
  const field = document.getElementById(button.dataset.copies);
  field.select();
  // The Clipboard API is available only over HTTPS or on localhost.
  if (navigator.clipboard) await navigator.clipboard.writeText(field.value);
  else document.execCommand("copy");
  button.querySelector("span").textContent = button.dataset.done;
});

document.addEventListener("click", (event) => {
  if (event.target.closest("[data-prints]")) print();
  // Open the device's share sheet instead of the mailto link, if the browser supports it.
  const shared = event.target.closest("[data-shares]");
  if (!shared || !navigator.share) return;
  event.preventDefault();
  navigator.share({ text: document.getElementById(shared.dataset.shares).value }).catch(() => {});
});

// Filters apply immediately. Update the URL, so that "back" from a listing keeps the filters.
document.addEventListener("change", ({ target }) => {
  if (!target.closest("[data-sifts]")) return;
  const chosen = [...new FormData(target.form)].filter(([, value]) => value);
  history.replaceState(null, "", `?${new URLSearchParams(chosen)}`);
});

// The Search tab and a "Search" back link return to the latest search, with its filters and order.
try {
  const SEARCH = `passby-search-${document.querySelector("meta[name=passby-session]").dataset.id}`;
  const from = new URL(document.referrer || "about:blank");
  if (from.origin === location.origin && from.pathname === "/near") sessionStorage.setItem(SEARCH, from.search);
  // On the search page itself, the tab starts a new search.
  const links = location.pathname === "/near" ? [] : document.querySelectorAll(":is(a.back, .places a)[href='/near']");
  for (const link of links) link.search = sessionStorage.getItem(SEARCH) ?? "";
} catch {
  // The user has blocked storage.
}

// Follow a fragment whose section has moved to another page.
const moved = document.getElementById(location.hash.slice(1));
if (moved?.matches("a.moved")) location.replace(moved.href);

function prepare() {
  for (const button of document.querySelectorAll("[data-copies], [data-prints]")) button.hidden = false;
}

prepare();
document.addEventListener("htmx:after:swap", prepare);

// A node on a rented server shows UTC until its owner chooses a time zone.
if (new Date().getTimezoneOffset() && document.getElementById("utc-notice")) {
  document.querySelector("main").prepend(document.getElementById("utc-notice").content);
}

// Browser storage for guests: the latest backup of each device used in this browser, and the
// recovery phrase until the guest has written it down. Both survive the loss of the host.
//
// The phrase is encrypted with a non-extractable Web Crypto key, which scripts can use but not
// read. It appears as plaintext only when the guest views it or saves a backup file.
const COPIES = "passby-copies";
const FORMER = "passby-words-";
const WITH_WORDS = "passby words 1\n";

// Download and cache a device's latest backup, unless the cached one is still current.
export async function keepCopy(device, name) {
  const cache = await caches.open(COPIES);
  const held = await cache.match(`/kept/${device}`);
  const headers = held ? { "If-None-Match": held.headers.get("ETag") } : {};
  const answer = await fetch("/node/copy", { headers });
  if (answer.status !== 200) return;
  const told = { ETag: answer.headers.get("ETag"), "X-Name": encodeURIComponent(name), "X-At": Date.now() };
  await cache.put(`/kept/${device}`, new Response(await answer.blob(), { headers: told }));
}

export async function forgetCopy(device) {
  await (await caches.open(COPIES)).delete(`/kept/${device}`);
}

// Return the cached backups, newest first. Each has its time, device key and label, and an `open`
// function that builds the file to save.
export async function keptCopies() {
  const cache = await caches.open(COPIES);
  const found = await Promise.all((await cache.keys()).map(async (key) => {
    const copy = await cache.match(key);
    const device = key.url.slice(-64);
    const at = new Date(Number(copy.headers.get("X-At")));
    const moment = at.toLocaleString(document.documentElement.lang, { dateStyle: "medium", timeStyle: "short" });
    const label = `${decodeURIComponent(copy.headers.get("X-Name"))}, ${moment}`;
    return { at, device, label, open: async () => savedCopy(device, await copy.blob()) };
  }));
  return found.sort((one, other) => other.at - one.at);
}

// Return a backup as a Blob for saving. Until the recovery phrase is written down, the file
// includes the phrase, so the file alone is enough to restore the account.
export async function savedCopy(device, backup) {
  const words = await keptWords(device);
  return new Blob(words ? [WITH_WORDS, words.join(" "), "\n", backup] : [backup]);
}

// Split a saved file into its recovery phrase ("" if it has none) and the backup.
export function partedCopy(file) {
  const begin = new TextDecoder().decode(file.subarray(0, 400));
  if (!begin.startsWith(WITH_WORDS)) return ["", file];
  const words = begin.slice(WITH_WORDS.length).split("\n")[0];
  return [words, file.subarray(WITH_WORDS.length + words.length + 1)];
}

function done(request) {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

async function vault(mode) {
  const opening = indexedDB.open("passby", 1);
  opening.onupgradeneeded = () => opening.result.createObjectStore("words");
  return (await done(opening)).transaction("words", mode).objectStore("words");
}

export async function keepWords(device, words, { isBorrowed = false } = {}) {
  const key = await crypto.subtle.generateKey({ name: "AES-GCM", length: 256 }, false, ["encrypt", "decrypt"]);
  const way = { name: "AES-GCM", iv: crypto.getRandomValues(new Uint8Array(12)) };
  const sealed = await crypto.subtle.encrypt(way, key, new TextEncoder().encode(words.join(" ")));
  await done((await vault("readwrite")).put({ key, way, sealed, isBorrowed }, device));
  navigator.storage?.persist?.();  // This may be the only copy, so ask the browser not to evict it.
}

async function sealedWords(device) {
  const former = localStorage.getItem(FORMER + device);  // Migrate from earlier versions.
  if (former) await keepWords(device, former.split(" "));
  localStorage.removeItem(FORMER + device);
  return done((await vault("readonly")).get(device));
}

// Return the keys of all devices whose recovery phrase is stored in this browser.
export async function devicesWithWords() {
  const former = Object.keys(localStorage).filter((key) => key.startsWith(FORMER));
  return [...await done((await vault("readonly")).getAllKeys()), ...former.map((key) => key.slice(FORMER.length))];
}

export async function areWordsKept(device) {
  return await sealedWords(device) !== undefined;
}

// Store the phrase until the guest signs out, unless this browser has it already.
export async function borrowWords(device, words) {
  if (!await areWordsKept(device)) await keepWords(device, words, { isBorrowed: true });
}

export async function areWordsBorrowed(device) {
  return Boolean((await sealedWords(device))?.isBorrowed);
}

// The first visit ends when its tab is closed, or after an hour: phones keep tabs open for weeks.
const SIGNED_UP = "passby-signed-up";
const FIRST_VISIT_MS = 3_600_000;
export const noteSignUp = () => sessionStorage.setItem(SIGNED_UP, Date.now());
export const isFirstVisit = () => Math.abs(Date.now() - sessionStorage.getItem(SIGNED_UP)) < FIRST_VISIT_MS;

export async function keptWords(device) {
  const held = await sealedWords(device);
  if (!held) return null;
  return new TextDecoder().decode(await crypto.subtle.decrypt(held.way, held.key, held.sealed)).split(" ");
}

export async function forgetWords(device) {
  await done((await vault("readwrite")).delete(device));
}

// Fill a list element with one item per word.
export function listWords(list, words) {
  list.replaceChildren(...words.map((word) => Object.assign(document.createElement("li"), { textContent: word })));
}

// Return whether each `data-number` field of the form contains that word of the recovery phrase.
export function areOnPaper(words, form) {
  const typed = [...form.querySelectorAll("[data-number]")];
  return typed.every((one) => one.value.trim().toLowerCase() === words[one.dataset.number - 1]);
}

// Encode a revocation, given in hex, as a `passby://seal/` link that any node accepts.
export function sealLink(statement) {
  const bytes = statement.match(/../g).map((byte) => String.fromCharCode(parseInt(byte, 16)));
  return `passby://seal/${btoa(bytes.join("")).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "")}`;
}

// Reload once the host is reachable again. Skip this at /kept, which always shows this page.
const LOOK_EVERY_MS = 4000;
if (document.getElementById("away") && location.pathname !== "/kept") {
  const look = setInterval(async () => {
    const answer = await fetch("/static/host_gone.js", { cache: "no-store" }).catch(() => null);
    if (!answer?.ok) return;
    clearInterval(look);
    location.reload();
  }, LOOK_EVERY_MS);
}

// Start a download of the file.
export function save(file) {
  const link = Object.assign(document.createElement("a"), { href: URL.createObjectURL(file), download: "passby.backup" });
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), SAVED_WITHIN_MS);
}
const SAVED_WITHIN_MS = 60_000;

// Add a download button for each cached backup, and show any phrase that is not written down yet.
async function showCopies(list) {
  // This browser was signed out from elsewhere, perhaps because it is someone else's.
  if (document.getElementById("sign-in") && (await fetch("/missed").catch(() => null))?.status === 401) {
    for (const device of await devicesWithWords()) if (await areWordsBorrowed(device)) await forgetWords(device);
  }
  const copies = await keptCopies();
  list.replaceChildren(...copies.map((copy) => {
    const item = document.createElement("li");
    const button = Object.assign(document.createElement("button"), { className: "button", textContent: `${list.dataset.label} (${copy.label})` });
    button.addEventListener("click", async () => save(await copy.open()));
    item.append(button);
    return item;
  }));
  document.getElementById("keeps").hidden = !copies.length;
  const areKept = await Promise.all(copies.map(({ device }) => areWordsKept(device)));
  const [unwritten] = copies.filter((_, at) => areKept[at]);
  const words = document.querySelector("[data-words=here]");
  document.querySelector("[data-words=on-paper]").hidden = !(words.hidden = !unwritten);
  words.querySelector("details").addEventListener("toggle", async ({ target }) => {
    listWords(target.querySelector("ol"), target.open ? await keptWords(unwritten.device) : []);
  });
}
if (document.getElementById("copies")) showCopies(document.getElementById("copies"));

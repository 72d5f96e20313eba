// The guest sign-up page. Generates the recovery phrase and root key and sends a device certificate
// to the host, or decrypts a backup that the guest provides. The phrase is never sent anywhere.
import "./place_picker.js";
import { pause, postJson, Refusal, resultOf } from "./host_requests.js";
import { certificate, makeWords, openBackup, rootOf, seal } from "./keys.js";
import { forgetWords, keepWords, keptCopies, noteSignUp, partedCopy, sealLink } from "./kept.js";
import { createPasskey, hasPasskeys } from "./passkeys.js";
import { provePhrase } from "./phrase_sign_in.js";

const find = (id) => document.getElementById(id);
const { link: here, listing, offline, noStorage } = find("begin").dataset;
const BUSY_RETRY_MS = 5000;
const BUSY_BACKOFF_MAX = 6;  // Thirty waiting phones then fit into one network's rate limit.
const DROPS_MAX = 2;  // Dropped connections that are retried before the user sees an error.
const LOOKS = 30;
const LOOK_EVERY_MS = 1000;

// Show the error called `name` and hide the others. Without `text`, keep the message in the markup.
function tell(name, text = "") {
  for (const one of document.querySelectorAll("[data-wrong]")) one.hidden = one.dataset.wrong !== name;
  if (text) document.querySelector(`[data-wrong=${name}] span`).textContent = text;
}

// The key of a link that is not stored changes when the host restarts, so fetch it as late as possible.
const deviceKey = async () => (await resultOf(await fetch(`${here}/device`))).device;

function chip(name, value, text) {
  const label = document.createElement("label");
  label.append(Object.assign(document.createElement("input"), { type: "radio", name, value }), text);
  return label;
}

async function during(form, name, work) {
  tell("");
  const button = form.querySelector("button.main");
  button.disabled = true;
  form.querySelector("[data-busy]").hidden = false;
  try {
    await work();
  } catch (error) {
    tell(name, error instanceof Refusal ? error.message : offline);
  } finally {
    button.disabled = false;
    form.querySelector("[data-busy]").hidden = true;
  }
}

// A repeated attempt uses the same phrase and passkey, because the earlier one may have succeeded.
const words = await makeWords();
let passkey = null;
const attemptedDevices = new Set();
// After a reload in the queue, the same user handle makes the new passkey replace the unused one.
const QUEUED = "passby-queued-handle";
const isReload = performance.getEntriesByType("navigation")[0]?.type === "reload";
const handle = (isReload && sessionStorage.getItem(QUEUED)) || crypto.randomUUID();

// Return the device key of the new account.
async function createAccount(root, fields) {
  const device = await deviceKey();
  await keepWords(device, words).catch(() => Promise.reject(new Refusal(noStorage)));  // before anything depends on it
  attemptedDevices.add(device);
  sessionStorage.removeItem(QUEUED);
  try {
    await postJson(`${here}/device`, { ...fields, certificate: await certificate(root, device) });
  } catch (error) {
    if (error.status === 429) sessionStorage.setItem(QUEUED, handle);
    throw error;
  }
  return device;
}

async function whenAdmitted(attempt) {
  const notice = document.querySelector("[data-waiting]");
  try {
    for (let drops = 0, waits = 1; ;) {
      try {
        return await attempt();
      } catch (error) {
        if (error instanceof TypeError && ++drops <= DROPS_MAX) continue;
        if (error.status !== 429) throw error;
      }
      notice.hidden = false;
      notice.scrollIntoView({ block: "nearest" });
      await pause(BUSY_RETRY_MS * Math.min(waits++, BUSY_BACKOFF_MAX) * (0.5 + Math.random()));
    }
  } finally {
    notice.hidden = true;
  }
}

async function signUp(form) {
  const isPlaceBlank = !form.elements.place.value.trim() && !form.elements["place-at"]?.value;
  const place = isPlaceBlank ? "" : await find("place-picker").settle();
  if (place === null) return;
  const name = find("name").value.trim();
  // A guest who cancels is asked again before their first listing or request.
  if (form.elements.passkey.value === "later") passkey = null;
  else passkey ??= await createPasskey({ challenge: here, name, words, handle }).catch(() => null);
  const root = await rootOf(words.join(" "));
  const fields = { name, place, passkey, time_zone: Intl.DateTimeFormat().resolvedOptions().timeZone };
  let device;
  try {
    device = await whenAdmitted(() => createAccount(root, fields));
  } catch (error) {
    // The account exists if only the response was lost.
    const existing = attemptedDevices.size && await provePhrase(root).catch(() => null);
    if (!existing) throw error;
    await fetch(existing.enter);
    ({ device } = existing);
  }
  for (const unused of attemptedDevices) if (unused !== device) await forgetWords(unused);
  noteSignUp();
  if (!listing) return location.replace("/");
  const isUp = () => fetch("/state").then(({ ok }) => ok, () => false);
  for (let look = 0; look < LOOKS && !await isUp(); look += 1) await pause(LOOK_EVERY_MS);
  location.replace(`/arriving?thing=${listing}`);
}

find("begin").addEventListener("submit", (event) => {
  event.preventDefault();
  during(event.target, "begin", () => signUp(event.target));
});

async function chosenCopy() {
  const [file] = find("copy").files;
  const kept = find("kept").querySelector(":checked");
  const chosen = file ?? (kept && await copies[kept.value].open());
  return partedCopy(new Uint8Array(chosen ? await chosen.arrayBuffer() : 0));
}

// For a restore without a backup file: return the device to restore, out of those that peers know
// for this root key. Return null if there is none, or if the user has yet to choose between
// several.
let places = [];
function knownPlace(devices) {
  const chosen = find("known").querySelector(":checked");
  if (chosen) return places[chosen.value];
  places = devices;
  if (places.length === 1) return places[0];
  find("known").hidden = !places.length;
  find("known").replaceChildren(...places.map(({ name, at_ms }, at) => {
    const day = new Date(at_ms).toLocaleDateString(document.documentElement.lang, { dateStyle: "medium" });
    return chip("known", at, `${name}, ${day}`);
  }));
  return null;
}

// Fetch and decrypt the backup that the host stores for a device. Return "" if that is not
// possible, in which case the host builds a backup from the data that peers have.
async function neighboursCopy(root, proof, place) {
  if (!place.copy) return "";
  const answer = await fetch(`${here}/kept?certificate=${proof}&device=${place.device}`);
  return (answer.ok && await openBackup(root, new Uint8Array(await answer.arrayBuffer()))) || "";
}

// Revoke the old device once peers have reported the head of its chain, and return whether that
// succeeded. The new node is still starting, and the host responds on its behalf until it is up.
async function blockOld(root, device) {
  for (let look = 1; look <= LOOKS; look += 1) {
    const answer = await fetch(`/node/devices/${device}`);
    const last = answer.ok ? await answer.json() : null;
    if (last && (last.newest || look === LOOKS)) {
      const link = sealLink(await seal(root, device, last.seq, last.id));
      const sent = await fetch("/node/devices/seal", { method: "POST", body: new URLSearchParams({ seal: link }) });
      if (sent.ok) return true;
    }
    await pause(LOOK_EVERY_MS);
  }
  return false;
}

find("back").addEventListener("submit", (event) => {
  event.preventDefault();
  during(event.target, "back", async () => {
    const [saved, copy] = await chosenCopy();
    const typed = find("typed").value.trim() || saved;
    const root = await rootOf(typed);
    if (!root) return tell(typed ? "words" : "wordless");
    let body = copy.length && await openBackup(root, copy);
    if (copy.length && !body) return tell("copy");
    const device = await deviceKey();
    const proof = await certificate(root, device);
    const known = await resultOf(await fetch(`${here}/known?certificate=${proof}`));
    if (known.is_here && body && find("already-here").hidden) return find("already-here").removeAttribute("hidden");
    if (known.is_here && event.target.elements.existing.value === "keep") return location.replace((await provePhrase(root)).enter);
    let way = `${here}/copy?certificate=${proof}`;
    if (!body) {
      const place = knownPlace(known.devices);
      if (!place) return tell(places.length ? "several" : "none");
      body = await neighboursCopy(root, proof, place);
      way += `&device=${place.device}`;
    }
    if (saved) await keepWords(device, saved.split(" "));
    else way += "&phrase=confirmed";
    const answer = await fetch(way, { method: "POST", body });
    const { path, replaces, enter } = await resultOf(answer);
    if (enter) await fetch(enter); // signs in to the account of an interrupted attempt
    location.replace(await blockOld(root, replaces) ? path : `/node/leave?device=${replaces}`);
  });
});

// Without a screen lock or password manager, "Now" would ask for a security key or a second device.
const [now, later] = find("begin").elements.passkey;
now.disabled = !hasPasskeys;
find("no-passkeys").hidden = hasPasskeys;
if (!hasPasskeys || !await PublicKeyCredential.isUserVerifyingPlatformAuthenticatorAvailable().catch(() => false)) later.checked = true;

const copies = await keptCopies().catch(() => []);
find("kept").hidden = !copies.length;
find("kept").replaceChildren(...copies.map((copy, at) => chip("kept", at, copy.label)));
find("begin").hidden = find("again").hidden = false;

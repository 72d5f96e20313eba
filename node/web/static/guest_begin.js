// The guest sign-up page. Generates the recovery phrase and root key and sends a device certificate
// to the host, or decrypts a backup that the guest provides. The phrase is never sent anywhere.
import "./place_picker.js";
import { certificate, makeWords, openBackup, rootOf, seal } from "./keys.js";
import {
  areOnPaper, forgetWords, keepWords, keptCopies, listWords, partedCopy, sealLink,
} from "./kept.js";

const here = location.pathname;
const find = (id) => document.getElementById(id);
const pause = (ms) => new Promise((done) => setTimeout(done, ms));
const LOOKS = 30;
const LOOK_EVERY_MS = 1000;

// Show the error called `name` and hide the others. Without `text`, keep the message in the markup.
function tell(name, text = "") {
  for (const one of document.querySelectorAll("[data-wrong]")) one.hidden = one.dataset.wrong !== name;
  if (text) document.querySelector(`[data-wrong=${name}] span`).textContent = text;
}

async function asked(answer) {
  const found = await answer.json();
  if (answer.ok) return found;
  throw new Error([found.error.message, found.error.hint].join(" "));
}

const known = await asked(await fetch(`${here}/device`));
const words = await makeWords();
listWords(find("words"), words);

function chip(name, value, text) {
  const label = document.createElement("label");
  label.append(Object.assign(document.createElement("input"), { type: "radio", name, value }), text);
  return label;
}

async function during(form, name, work) {
  tell("");
  const button = form.querySelector("button.main");
  button.disabled = true;
  find("busy").hidden = false;
  try {
    await work();
  } catch (error) {
    tell(name, error.message);
  } finally {
    button.disabled = false;
    find("busy").hidden = true;
  }
}

// A user who has written the phrase down must enter two of its words while the phrase is hidden.
const written = document.getElementsByName("written");
const paper = find("paper");
function askPaper() {
  const [isOnPaper] = [...written].map((one) => one.checked);
  find("words").hidden = isOnPaper;
  paper.hidden = paper.disabled = !isOnPaper;
}
for (const one of written) one.addEventListener("change", askPaper);

find("begin").addEventListener("submit", (event) => {
  event.preventDefault();
  if (!paper.disabled && !areOnPaper(words, paper)) {
    for (const one of written) one.checked = false;
    askPaper();
    return tell("paper");
  }
  during(event.target, "begin", async () => {
    const place = await find("place-picker").settle();
    if (place === null) return;
    // Store the phrase, unless it is on paper, before anything depends on it.
    await (paper.disabled ? keepWords(known.device, words) : forgetWords(known.device));
    const root = await rootOf(words.join(" "));
    const body = { certificate: await certificate(root, known.device), name: find("name").value, place };
    const headers = { "Content-Type": "application/json" };
    const query = paper.disabled ? "" : "?phrase=confirmed";
    const answer = await fetch(`${here}/device${query}`, { method: "POST", headers, body: JSON.stringify(body) });
    const { path } = await asked(answer);
    if (!location.search) return location.replace(path);
    // The user came from a shared offer. Continue to that offer once the new node responds.
    for (let look = 0; look < LOOKS && !(await fetch("/state")).ok; look += 1) await pause(LOOK_EVERY_MS);
    location.replace(`/arriving${location.search}`);
  });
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
async function knownPlace(proof) {
  const chosen = find("known").querySelector(":checked");
  if (chosen) return places[chosen.value];
  places = (await asked(await fetch(`${here}/known?certificate=${proof}`))).devices;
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
    const proof = await certificate(root, known.device);
    let way = `${here}/copy?certificate=${proof}`;
    if (!body) {
      const place = await knownPlace(proof);
      if (!place) return tell(places.length ? "several" : "none");
      body = await neighboursCopy(root, proof, place);
      way += `&device=${place.device}`;
    }
    if (saved) await keepWords(known.device, saved.split(" "));
    else way += "&phrase=confirmed";
    const answer = await fetch(way, { method: "POST", body });
    const { path, replaces, enter } = await asked(answer);
    if (enter) await fetch(enter); // signs in to the account of an interrupted attempt
    location.replace(await blockOld(root, replaces) ? path : `/node/leave?device=${replaces}`);
  });
});

const copies = await keptCopies();
find("kept").hidden = !copies.length;
find("kept").replaceChildren(...copies.map((copy, at) => chip("kept", at, copy.label)));
find("begin").hidden = find("again").hidden = false;

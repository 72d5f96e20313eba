// Shows each recovery phrase that this browser has stored for the host's former address.
import { devicesWithWords, keptCopies, keptWords, listWords } from "./kept.js";

const template = document.getElementById("phrase");

function addCard(words, label) {
  const card = template.content.firstElementChild.cloneNode(true);
  const [details, status] = [card.querySelector("details"), card.querySelector("[role=status]")];
  Object.assign(card.querySelector("[data-account]"), { textContent: label ?? "", hidden: !label });
  details.addEventListener("toggle", () => listWords(card.querySelector("ol"), details.open ? words : []));
  card.querySelector("button").addEventListener("click", async () => {
    try {
      await navigator.clipboard.writeText(words.join(" "));
      status.textContent = status.dataset.copied;
    } catch {
      details.open = true;
    }
  });
  template.before(card);
}

// A backup only supplies the account's name. The browser may have a phrase without one.
const labels = new Map((await keptCopies().catch(() => [])).map(({ device, label }) => [device, label]));
const shown = new Set(); // A restored account has one phrase for several devices.
for (const device of new Set([...labels.keys(), ...await devicesWithWords().catch(() => [])])) {
  const words = await keptWords(device).catch(() => null);
  if (!words || shown.has(words.join())) continue;
  shown.add(words.join());
  addCard(words, labels.get(device));
}
document.getElementById("no-phrase").hidden = shown.size > 0;

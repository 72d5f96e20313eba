// Operates the "Add a passkey" button of a signed-in guest.
import { postForm, Refusal } from "./host_requests.js";
import { keptWords } from "./kept.js";
import { createPasskey, hasPasskeys } from "./passkeys.js";

async function addPasskey() {
  const { device, name } = document.body.dataset;
  const words = await keptWords(device).catch(() => null);
  const { challenge, existing } = await postForm("/account/sign-in/challenge");
  const passkey = await createPasskey({ challenge, name, words, existing });
  await postForm("/account/sign-in/add", { challenge, passkey: JSON.stringify(passkey) });
}

export function activate(section, onAdded) {
  const button = section.querySelector("button");
  const alert = section.querySelector("[role=alert]");
  button.hidden = !hasPasskeys;
  section.querySelector("[data-unsupported]").hidden = hasPasskeys;
  button.addEventListener("click", async () => {
    button.disabled = alert.hidden = true;
    try {
      await addPasskey();
      onAdded();
    } catch (error) {
      const { exists, failed } = alert.dataset;
      if (error instanceof Refusal) alert.textContent = error.message;
      else alert.textContent = error.name === "InvalidStateError" ? exists : failed;
      button.disabled = alert.hidden = false;
    }
  });
}

const inSettings = document.querySelector("main [data-add-passkey]");
if (inSettings) activate(inSettings, () => location.reload());

// The sign-in page. Each way to sign in obtains a single-use link, which sets the session cookie.
import { localUrl, pause, postForm, postJson, Refusal } from "./host_requests.js";
import { borrowWords, keptWords } from "./kept.js";
import { englishWords, rootOf } from "./keys.js";
import { hasPasskeys, usePasskey } from "./passkeys.js";
import { provePhrase } from "./phrase_sign_in.js";

const find = (id) => document.getElementById(id);
const page = find("sign-in").dataset;
const RETRY_MS = 3000;

// The page also stands in for the page that the user wanted, and for a link or form that failed.
function destination() {
  if (location.pathname === "/sign-in") return localUrl(new URLSearchParams(location.search).get("next"), "/");
  return /^\/(enter|come|sign-out)\b/.test(location.pathname) ? "/" : localUrl(location.href.split("#")[0], "/");
}

async function openSession({ enter, device }) {
  if (page.device && device !== page.device) throw new Refusal(page.other);
  if (!(await fetch(enter)).ok) throw new Refusal(page.offline);
}

async function leave() {
  const target = destination();
  const { status } = await fetch(target, { method: "HEAD", redirect: "manual" });
  location.replace(status === 404 || status === 405 ? "/" : target);
}

function onSubmit(id, action) {
  const form = find(id);
  if (!form) return;
  const button = form.querySelector("button");
  const alert = form.querySelector("[role=alert]");
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    button.disabled = alert.hidden = true;
    try {
      await action(form);
    } catch (error) {
      alert.textContent = error instanceof Refusal ? error.message : page.offline;
      alert.hidden = false;
    }
    button.disabled = false;
  });
  button.disabled = false;
}

// Copy the phrase from the passkey to this browser, or the other way: some authenticators have no
// PRF output until the first sign-in.
async function syncPhrase(passkey, { device, wrapped_phrase: stored }) {
  const words = await keptWords(device);
  if (stored && !words) {
    const unwrapped = await passkey.unwrap(stored);
    if (unwrapped) await borrowWords(device, unwrapped);
  } else if (!stored) {
    const wrapped = await passkey.wrap(words);
    if (wrapped) await postForm("/account/sign-in/phrase", { id: passkey.credential.id, wrapped_phrase: wrapped });
  }
}

find("by-passkey").hidden = !hasPasskeys;
onSubmit("by-passkey", async (form) => {
  const { challenge } = await postJson("/sign-in/challenge");
  const passkey = await usePasskey(challenge).catch(() => null);
  if (!passkey) throw new Refusal(form.dataset.invalid);
  const result = await postJson("/sign-in/passkey", { challenge, credential: passkey.credential });
  await openSession(result);
  await syncPhrase(passkey, result).catch(() => {});  // The session is of use without the phrase.
  await leave();
});

async function phraseProblem(words, messages) {
  const known = await englishWords();
  const misspelt = words.filter((word) => !known.includes(word));
  if (misspelt.length) return `${messages.misspelt} ${misspelt.join(", ")}`;
  return words.length === 24 ? messages.invalid : `${messages.count} ${words.length}`;
}

onSubmit("by-phrase", async (form) => {
  const words = find("phrase").value.toLowerCase().match(/[a-z]+/g) ?? [];
  const root = await rootOf(words.join(" "));
  if (!root) throw new Refusal(await phraseProblem(words, form.dataset));
  const result = await provePhrase(root);
  await openSession(result);
  // The guest may only have pasted it, for example from the page at the host's former address.
  if (!result.is_phrase_saved) await borrowWords(result.device, words).catch(() => {});
  await leave();
});

// A phone may reload the page while its user reads the email, so the history entry has the ticket.
function askForCode() {
  find("address").value = history.state.address;
  find("by-code").hidden = false;
  find("by-code").closest("details").open = true;
  find("code").value = "";
  find("code").focus();
}
if (history.state?.ticket && find("by-code")) askForCode();

onSubmit("by-email", async () => {
  const address = find("address").value;
  history.replaceState({ address, ...await postJson("/sign-in/email", { address }) }, "");
  askForCode();
});

onSubmit("by-code", async () => {
  await openSession(await postJson("/sign-in/email/code", { ticket: history.state?.ticket ?? "", code: find("code").value }));
  history.replaceState(null, "");
  await leave();
});

async function approved(ticket) {
  for (;;) {
    try {
      const result = await postJson("/sign-in/approval/wait", { ticket });
      if (result.enter) return result;
    } catch (error) {
      if (error instanceof Refusal && error.status < 500) throw error;
      await pause(RETRY_MS);  // A phone drops its connections when the user switches apps.
    }
  }
}

onSubmit("by-approval", async (form) => {
  const approval = history.state?.approval ?? await postJson("/sign-in/approval");
  const { ticket, code } = approval;
  history.replaceState({ ...history.state, approval }, "");
  form.closest("details").open = true;
  const shown = Object.assign(find("approval-code"), { hidden: false, textContent: code });
  const button = Object.assign(form.querySelector("button"), { hidden: true });
  try {
    await openSession(await approved(ticket));
  } catch (error) {
    shown.hidden = true;
    button.hidden = false;
    throw error;
  } finally {
    history.replaceState({ ...history.state, approval: null }, "");
  }
  await leave();
});
if (history.state?.approval) find("by-approval").requestSubmit();

// A newcomer who opened a listing returns to it after signing up.
const [, listing] = destination().match(/\/(?:thing|board|see\/\w+)\/([0-9a-f]{12,64})/) ?? [];
if (listing) document.querySelector("a[href='/come']")?.setAttribute("href", `/come?thing=${listing}`);

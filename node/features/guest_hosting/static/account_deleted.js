// Deletes this browser's copies of a deleted account. Other guests who share the browser keep theirs.
import { areWordsKept, forgetCopy, forgetWords } from "./kept.js";

const devices = document.querySelector("[data-deleted]").dataset.deleted.split(" ").filter(Boolean);
history.replaceState(null, "", "/"); // A reload must not submit the form again.
for (const device of devices) {
  await forgetCopy(device);
  // The check also finds a phrase that an earlier version stored elsewhere.
  if (await areWordsKept(device)) await forgetWords(device);
}
await savedTrades.forget();
document.getElementById("browser-cleared")?.removeAttribute("hidden");

// Proves to the host that this browser has a recovery phrase, without sending it.
import { postJson } from "./host_requests.js";
import { signInProof } from "./keys.js";

// Return the host's response, which has the sign-in link.
export async function provePhrase(root) {
  const { challenge } = await postJson("/sign-in/challenge");
  return postJson("/sign-in/phrase", { challenge, ...await signInProof(root, location.origin, challenge) });
}

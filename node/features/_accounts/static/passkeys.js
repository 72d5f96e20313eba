// Creates and uses passkeys. Where the authenticator supports the PRF extension, its output encrypts
// the recovery phrase. That output never leaves this module: `credential.toJSON()` would include it,
// so the fields that the host needs are copied by name.
const utf8 = (text) => new TextEncoder().encode(text);
const randomBytes = (length) => crypto.getRandomValues(new Uint8Array(length));
const extensions = { prf: { eval: { first: utf8("passby phrase 1") } } };
const ES256 = -7;
const EDDSA = -8;
const RS256 = -257;
const IV_BYTES = 12;
const PADDED_LENGTH = 24 * 9;  // The ciphertext must not reveal the length of the words.

function encode(bytes) {
  return btoa(String.fromCharCode(...new Uint8Array(bytes))).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

function decode(text) {
  return Uint8Array.from(atob(text.replaceAll("-", "+").replaceAll("_", "/")), (character) => character.charCodeAt(0));
}

function publicPart({ id, type, response }, fields) {
  return { id, rawId: id, type, response: Object.fromEntries(fields.map((field) => [field, encode(response[field])])) };
}

function keyOf(credential) {
  const secret = credential.getClientExtensionResults().prf?.results?.first;
  return secret && crypto.subtle.importKey("raw", new Uint8Array(secret), "AES-GCM", false, ["encrypt", "decrypt"]);
}

// Return the encrypted phrase, or "" if there is no phrase or no PRF output.
async function wrap(credential, words) {
  const key = words && await keyOf(credential);
  if (!key) return "";
  const iv = randomBytes(IV_BYTES);
  const ciphertext = await crypto.subtle.encrypt({ name: "AES-GCM", iv }, key, utf8(words.join(" ").padEnd(PADDED_LENGTH)));
  return encode([...iv, ...new Uint8Array(ciphertext)]);
}

// Return the words, or null if there is no PRF output. Rejects if the output is another one.
async function unwrap(credential, wrapped) {
  const key = await keyOf(credential);
  if (!key) return null;
  const bytes = decode(wrapped);
  const phrase = await crypto.subtle.decrypt({ name: "AES-GCM", iv: bytes.slice(0, IV_BYTES) }, key, bytes.slice(IV_BYTES));
  return new TextDecoder().decode(phrase).trim().split(" ");
}

// A passkey belongs to a domain name, so an IP address cannot have one.
export const hasPasskeys = "PublicKeyCredential" in window && !/^[\d.]+$|^\[/.test(location.hostname);

// Create a passkey and return its registration. `words` may be null. Rejects if the user cancels.
export async function createPasskey({ challenge, name, words, existing = [], handle = crypto.randomUUID() }) {
  const credential = await navigator.credentials.create({
    publicKey: {
      challenge: utf8(challenge),
      rp: { name: "passby" },
      // A subdomain can read the user handle, so it must not identify the account.
      user: { id: utf8(handle), name, displayName: name },
      pubKeyCredParams: [ES256, EDDSA, RS256].map((alg) => ({ type: "public-key", alg })),
      authenticatorSelection: { residentKey: "required", requireResidentKey: true, userVerification: "required" },
      excludeCredentials: existing.map((id) => ({ type: "public-key", id: decode(id) })),
      extensions,
    },
  });
  return {
    credential: publicPart(credential, ["clientDataJSON", "attestationObject"]),
    wrapped_phrase: await wrap(credential, words).catch(() => ""),
  };
}

// Sign a challenge with a passkey of the user's choice. Rejects if the user cancels.
export async function usePasskey(challenge) {
  const credential = await navigator.credentials.get({
    publicKey: { challenge: utf8(challenge), userVerification: "required", extensions },
  });
  return {
    credential: publicPart(credential, ["clientDataJSON", "authenticatorData", "signature"]),
    wrap: (words) => wrap(credential, words),
    unwrap: (wrapped) => unwrap(credential, wrapped),
  };
}

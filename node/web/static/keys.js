// Key handling in the browser: generates a recovery phrase, derives the root key from it, signs
// device certificates and revocations, and decrypts backups. docs/reference/protocol/ specifies the
// formats. This module sends no data. Its only request fetches the BIP-39 word list.
import { etc, getPublicKeyAsync, signAsync } from "./vendor/noble-ed25519.js";
import { blake2b } from "./vendor/blakejs.js";
import "./vendor/tweetnacl.js";

const WORDS = 24;
const BITS = 11;
const STATEMENT = [1, ...ascii("PS1")];
const BACKUP = ascii("passby backup 1\n");
const CERTIFICATE = 1;
const SEAL = 2;

function ascii(text) {
  return [...new TextEncoder().encode(text)];
}

function joined(...parts) {
  return Uint8Array.from(parts.flatMap((part) => [...part]));
}

async function hash(kind, ...parts) {
  return new Uint8Array(await crypto.subtle.digest(kind, joined(...parts)));
}

let list = null;
export async function englishWords() {
  list ??= fetch(new URL("vendor/bip39-english.txt", import.meta.url)).then((answer) => answer.text());
  return (await list).trim().split("\n");
}

// Return a new 24-word recovery phrase (BIP-39) as an array. `entropy` is 32 bytes.
export async function makeWords(entropy = crypto.getRandomValues(new Uint8Array(32))) {
  const known = await englishWords();
  const [check] = await hash("SHA-256", entropy);
  const bits = [...entropy, check].map((byte) => byte.toString(2).padStart(8, "0")).join("");
  return Array.from({ length: WORDS }, (_, at) => known[parseInt(bits.substr(at * BITS, BITS), 2)]);
}

// Derive the root key from a typed recovery phrase. Return null if a word, the length or the
// checksum is wrong.
export async function rootOf(text) {
  const known = await englishWords();
  const typed = text.toLowerCase().split(/[^a-z]+/).filter(Boolean);
  const places = typed.map((word) => known.indexOf(word));
  if (places.length !== WORDS || places.includes(-1)) return null;
  const bits = places.map((place) => place.toString(2).padStart(BITS, "0")).join("");
  const bytes = bits.match(/.{8}/g).map((byte) => parseInt(byte, 2));
  const entropy = bytes.slice(0, 32);
  if ((await hash("SHA-256", entropy))[0] !== bytes[32]) return null;
  const seed = await hash("SHA-256", ascii("passby root"), [0], entropy);
  return { seed, public: await getPublicKeyAsync(seed) };
}

// Encode an array of at most 15 unsigned integers and short byte strings as MessagePack.
function packed(values) {
  return joined([0x90 | values.length], ...values.map((value) => {
    if (value instanceof Uint8Array) return [0xc4, value.length, ...value];
    const bytes = new DataView(new ArrayBuffer(8));
    bytes.setBigUint64(0, BigInt(value));
    const whole = [...new Uint8Array(bytes.buffer)];
    if (value < 2 ** 7) return whole.slice(7);
    if (value < 2 ** 8) return [0xcc, ...whole.slice(7)];
    if (value < 2 ** 16) return [0xcd, ...whole.slice(6)];
    if (value < 2 ** 32) return [0xce, ...whole.slice(4)];
    return [0xcf, ...whole];
  }));
}

async function stated(root, kind, device, ...values) {
  const message = joined(STATEMENT, packed([kind, root.public, etc.hexToBytes(device), ...values]));
  return etc.bytesToHex(joined(await signAsync(message, root.seed), message));
}

// Return a certificate, signed by the root key, for a device. `device` and the result are hex.
export function certificate(root, device, atMs = Date.now()) {
  return stated(root, CERTIFICATE, device, atMs);
}

// Return a revocation, signed by the root key, that invalidates all of a device's entries after the
// entry with ID `id` and sequence number `seq`. `device`, `id` and the result are hex.
export function seal(root, device, seq, id, atMs = Date.now()) {
  return stated(root, SEAL, device, seq, etc.hexToBytes(id), atMs);
}

// Sign a host's sign-in challenge. The signature is of no use at any other origin.
export async function signInProof(root, origin, challenge) {
  const signature = await signAsync(joined(ascii(`passby sign-in 1\0${origin}\0${challenge}`)), root.seed);
  return { root: etc.bytesToHex(root.public), signature: etc.bytesToHex(signature) };
}

// Decrypt a backup (a libsodium sealed box). Return null if the file is not a backup for this key.
export async function openBackup(root, file) {
  if (BACKUP.some((byte, at) => file[at] !== byte)) return null;
  const sealed = file.subarray(BACKUP.length);
  const secret = (await hash("SHA-512", root.seed)).subarray(0, 32);
  const sender = sealed.subarray(0, 32);
  const nonce = blake2b(joined(sender, self.nacl.scalarMult.base(secret)), null, 24);
  return self.nacl.box.open(sealed.subarray(32), nonce, sender, secret);
}

// The wire formats, implemented from the specification in docs/reference/protocol/ alone.
// The comments below name the page that each part follows.
import { createHash, createPrivateKey, createPublicKey, randomBytes, sign, verify } from 'node:crypto'
import { decode, encode } from '@msgpack/msgpack'

export const concat = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part)))
const sha256 = (...parts) => createHash('sha256').update(concat(...parts)).digest()
const tagged = (tag, ...parts) => sha256(Uint8Array.of(tag), ...parts)

// encoding.md.
// This encoder makes floats of numbers from 2^32 on, and 9 bytes of every BigInt: right
// for such integers, and for no others.
function shaped (value) {
  if (Number.isInteger(value) && Math.abs(value) >= 2 ** 32) return BigInt(value)
  if (Array.isArray(value)) return value.map(shaped)
  if (value?.constructor !== Object) return value
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, shaped(one)]))
}

export const canonical = (value) =>
  Buffer.from(encode(shaped(value), { sortKeys: true, useBigInt64: true }))
export const read = (bytes) => decode(bytes, { useBigInt64: true })

export function uvarint (n) {
  const bytes = []
  for (; n > 0x7f; n = Math.floor(n / 128)) bytes.push((n % 128) | 0x80)
  return Uint8Array.of(...bytes, n)
}

// What lies in `bytes` at `at`, piece by piece.
export class Reader {
  constructor (bytes, at = 0) {
    this.bytes = Buffer.from(bytes)
    this.at = at
  }

  get left () {
    return this.bytes.length - this.at
  }

  take (n) {
    if (n > this.left) throw new Error(`${n} bytes wanted, ${this.left} left`)
    this.at += n
    return this.bytes.subarray(this.at - n, this.at)
  }

  uvarint () {
    let n = 0
    for (let shift = 0; ; shift += 7) {
      const byte = this.take(1)[0]
      n += (byte & 0x7f) * 2 ** shift
      if (byte < 0x80) return n
    }
  }

  u32 () {
    return this.take(4).readUInt32BE()
  }
}

// keys.md. Node wants Ed25519 keys wrapped in DER; these are the fixed bytes before them.
const SEED_IN_DER = Buffer.from('302e020100300506032b657004220420', 'hex')
const KEY_IN_DER = Buffer.from('302a300506032b6570032100', 'hex')

export class Key {
  constructor (seed = randomBytes(32)) {
    this.secret = createPrivateKey({ key: concat(SEED_IN_DER, seed), format: 'der', type: 'pkcs8' })
    this.public = createPublicKey(this.secret).export({ format: 'der', type: 'spki' }).subarray(-32)
  }

  sign (message) {
    return sign(null, message, this.secret)
  }
}

export function signedBy (key, signature, message) {
  const spki = createPublicKey({ key: concat(KEY_IN_DER, key), format: 'der', type: 'spki' })
  return verify(null, message, spki, signature)
}

function certificateOf (root, device, atMs) {
  const message = concat([1], Buffer.from('PS1'), canonical([1, root.public, device, atMs]))
  return concat(root.sign(message), message)
}

// entries.md.
const BODY_PREFIX = concat([0], Buffer.from('PB1'))
export const GENESIS = 1
export const OFFER = 2

export function recordOf (entry, salt, payload) {
  const aside = payload.length ? concat(salt, payload) : Buffer.alloc(0)
  return concat(uvarint(entry.length), entry, uvarint(aside.length), aside)
}

export function readRecord (reader) {
  const entry = reader.take(reader.uvarint())
  const aside = reader.take(reader.uvarint())
  const body = entry.subarray(64)
  if (!body.subarray(0, 4).equals(BODY_PREFIX)) throw new Error('no body of this version')
  const [author, seq, , , type, , stock, , payloadLen, payloadHash] = read(body.subarray(4))
  if (!signedBy(author, entry.subarray(0, 64), body)) throw new Error('another\'s signature')
  let payload
  if (aside.length) {
    if (!tagged(2, aside).equals(Buffer.from(payloadHash))) throw new Error('another payload')
    if (aside.length !== 16 + Number(payloadLen)) throw new Error('another length')
    payload = read(aside.subarray(16))
  }
  const credit = entry.length + aside.length
  return { id: tagged(0, body), credit, author, seq: Number(seq), type: Number(type), stock, payload }
}

// An author and its chain, which nobody else writes.
export class Author {
  constructor (name) {
    this.key = new Key()
    this.records = []
    this.head = null
    const salt = randomBytes(16)
    const certificate = certificateOf(new Key(), this.key.public, Date.now())
    const payload = { name, certificate, certificate_salt: salt }
    this.append(GENESIS, { facts: [tagged(5, salt, certificate)], payload })
  }

  get seq () {
    return this.records.length
  }

  append (type, { refs = [], stock = [], facts = [], payload }) {
    const [salt, bytes] = [randomBytes(16), canonical(payload)]
    const body = concat(BODY_PREFIX, canonical([
      this.key.public, this.seq + 1, this.head, Date.now(), type, refs, stock, facts,
      bytes.length, tagged(2, salt, bytes)
    ]))
    this.head = tagged(0, body)
    this.records.push(recordOf(concat(this.key.sign(body), body), salt, bytes))
    return this.records.at(-1)
  }

  // An offer starts with its whole amount available and nothing reserved.
  offer (topicCell, untilMs, amount, payload) {
    const stock = [this.seq + 1, 0, 0, amount, amount, 0]
    return this.append(OFFER, { stock, facts: [topicCell, untilMs], payload })
  }
}

// gossip.md.
export const topicOf = (cell) => `passby/1/${cell.toString(16)}`

// sync.md.
export const Kind = { HELLO: 1, HEADS: 2, LISTED: 3, WANT: 4, ENTRIES: 5, END: 6, CREDIT: 7, DONE: 8, FOLLOW: 9, CHANGES: 17 }
export const NETWORK = sha256(Buffer.from('passby main network 1'))
export const OPEN_END = 2 ** 32 - 1

export const u32 = (n) => {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(n)
  return bytes
}

export const frame = (kind, ...body) => {
  const bytes = concat([kind], ...body)
  return concat(uvarint(bytes.length), bytes)
}

export function hello () {
  const atMs = Buffer.alloc(8)
  atMs.writeBigUInt64BE(BigInt(Date.now()))
  const nothingHeard = Buffer.alloc(16 + 16 + 8)
  return frame(Kind.HELLO, [0, 1], u32(0), NETWORK, atMs, nothingHeard)
}

// discovery.md and transport.md.
export function readInvite (text) {
  const [addresses, cell, name, author, token] =
    read(Buffer.from(text.replace('passby://join/', ''), 'base64url'))
  return { addresses, cell: BigInt(`0x${cell}`), name, author, token }
}

// A participant that shares no code with passby: it joins by an invite, reads what is offered, and
// offers something itself. Its offer goes, and others' news come, by gossip or by sync.
//
//     node neighbour.mjs INVITE gossip|sync NAME-OF-ITS-OFFER
//
// Prints a line of JSON for each thing that happened; ends when its standard input does.
import './node20.mjs'
import { gossipsub } from '@libp2p/gossipsub'
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import {
  Author, Kind, NETWORK, OFFER, OPEN_END, Reader, concat, frame, hello, readInvite, readRecord, topicOf, u32
} from './format.mjs'

const DAY_MS = 86_400_000
const [inviteText, way, offerName] = process.argv.slice(2)
const say = (event, more = {}) => console.log(JSON.stringify({ event, ...more }))
const invite = readInvite(inviteText)
const author = new Author('Juno')

const node = await createLibp2p({
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  services: { identify: identify(), pubsub: gossipsub({ allowPublishToZeroTopicPeers: true }) }
})

// Whole frames out of whatever pieces a stream brings.
async function * framesOf (stream) {
  let held = Buffer.alloc(0)
  for await (const piece of stream) {
    held = concat(held, piece.subarray())
    for (;;) {
      const reader = new Reader(held)
      let body
      try {
        body = reader.take(reader.uvarint())
      } catch {
        break
      }
      held = held.subarray(reader.at)
      yield new Reader(body)
    }
  }
}

// --- sync (sync.md): all chains of the other side are wanted, own ones are given --------------
let pour = () => {}

async function sync (stream) {
  const send = (...parts) => stream.send(frame(...parts))
  let credit = 0 // bytes read that the other side may send again
  let next // seq of the own chain that the other side waits for
  const answer = (whose, from, to) => {
    const own = author.key.public.equals(whose)
    if (own && from === 0) next = undefined
    else if (own && to === OPEN_END) {
      next = from
      if (next <= author.seq) pour()
    } else if (own && to <= author.seq) send(Kind.ENTRIES, ...author.records.slice(from - 1, to))
    else send(Kind.END, whose, u32(from))
  }
  const nameHead = () => send(Kind.HEADS, author.key.public, u32(author.seq), author.head.subarray(0, 8))
  pour = () => {
    if (next === undefined) nameHead()
    else if (next <= author.seq) send(Kind.ENTRIES, ...author.records.slice(next - 1))
    if (next !== undefined) next = author.seq + 1
  }
  stream.send(hello())
  for await (const reader of framesOf(stream)) {
    const kind = reader.take(1)[0]
    switch (kind) {
      case Kind.HELLO: {
        reader.take(2 + 4)
        if (!reader.take(32).equals(NETWORK)) throw new Error('another network')
        nameHead()
        send(Kind.LISTED)
        break
      }
      case Kind.HEADS:
        while (reader.left) {
          const whose = reader.take(32)
          const seq = reader.u32()
          reader.take(8)
          // What all neighbours follow is not gossiped to them.
          send(Kind.WANT, whose, u32(1), u32(way === 'sync' ? OPEN_END : seq))
        }
        break
      case Kind.WANT:
        while (reader.left) answer(reader.take(32), reader.u32(), reader.u32())
        break
      case Kind.FOLLOW: // no other chain was named, so that every place is the own one's
        while (reader.left) reader.take(4) && answer(author.key.public, reader.u32(), OPEN_END)
        break
      case Kind.ENTRIES:
        while (reader.left) {
          const entry = readRecord(reader)
          credit += entry.credit
          if (entry.type !== OFFER) continue
          const { name, unit } = entry.payload
          say('read', { name, unit, amount: Number(entry.stock[3]) })
        }
        if (credit >= 65_536) {
          send(Kind.CREDIT, u32(credit))
          credit = 0
        }
        break
      case Kind.DONE:
        send(Kind.DONE)
        return
    }
  }
}
const syncOver = (stream) => sync(stream).then(() => say('done'), (error) => say('failed', { why: String(error) }))
await node.handle('/passby/sync/1', (stream) => { syncOver(stream) })

// --- joining (discovery.md) ----------------------------------------------------------------------
const connection = await node.dial(invite.addresses.map((address) => multiaddr(address)))
const joining = await connection.newStream('/passby/join/1')
joining.send(concat(author.key.public, invite.token))
for await (const answer of joining) {
  say('joined', { answer: answer.subarray()[0] })
  break
}
if (node.peerId.toString() < connection.remotePeer.toString()) {
  syncOver(await connection.newStream('/passby/sync/1'))
}

// --- gossip (gossip.md) --------------------------------------------------------------------------
const topic = topicOf(invite.cell)
node.services.pubsub.addEventListener('message', ({ detail }) => {
  if (detail.topic !== topic) return
  const reader = new Reader(detail.data)
  while (reader.left) {
    const entry = readRecord(reader)
    if (entry.type === OFFER) say('heard', { name: entry.payload.name })
  }
})
node.services.pubsub.subscribe(topic)

const until = Date.now() + 7 * DAY_MS
const offer = () => author.offer(invite.cell, until, 1000, {
  name: offerName, category: 'food', unit: 'GRM', price: [150, 1000, 'EUR', []], cell: invite.cell
})
if (way === 'sync') {
  offer()
} else {
  while (!node.services.pubsub.getSubscribers(topic).length) {
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
  const record = offer()
  // The genesis is not gossiped: who lacks it asks by sync.
  await node.services.pubsub.publish(topic, record)
}
pour()
say('offered', { name: offerName })

for await (const _ of process.stdin);
await node.stop()

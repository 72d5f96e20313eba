// Worker process of the mesh benchmark's second baseline: js-libp2p nodes with GossipSub.
//
// Like mesh_baseline.py, it signs and verifies messages but stores nothing. mesh_harness.py defines
// the commands that it reads from stdin.
import { randomBytes } from 'node:crypto'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'

// libp2p calls this function, which Node.js 20 lacks, so it must exist before the imports below.
Promise.withResolvers ??= function () {
  const resolvers = {}
  resolvers.promise = new this((resolve, reject) => Object.assign(resolvers, { resolve, reject }))
  return resolvers
}
const { gossipsub } = await import('@libp2p/gossipsub')
const { identify } = await import('@libp2p/identify')
const { noise } = await import('@libp2p/noise')
const { tcp } = await import('@libp2p/tcp')
const { yamux } = await import('@libp2p/yamux')
const { multiaddr } = await import('@multiformats/multiaddr')
const { createLibp2p } = await import('libp2p')

const TOPIC = 'cell'
const MESSAGE_BYTES = 400 // as in mesh_baseline.py

class GossipNode {
  made = []
  arrived = []
  #seq = 0

  constructor (number) {
    this.number = number
  }

  async start () {
    this.host = await createLibp2p({
      addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
      transports: [tcp()],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()],
      // A late ping under overload would close the connection and spoil all later loads.
      connectionMonitor: { enabled: false },
      services: {
        identify: identify(),
        pubsub: gossipsub({
          globalSignaturePolicy: 'StrictSign',
          // By default, a node verifies every duplicate before dropping it: up to four checks per
          // delivery here. With this ID it verifies each message once, as passby does.
          fastMsgIdFn: message => Buffer.from(message.signature).toString('latin1'),
          // Serialise a published message once for all peers.
          batchPublish: true,
          // All nodes share the loopback address, which peer scoring would penalise.
          scoreParams: { IPColocationFactorWeight: 0 }
        })
      }
    })
    this.host.services.pubsub.addEventListener('message', ({ detail: { data } }) => {
      const header = new DataView(data.buffer, data.byteOffset)
      const seq = header.getUint32(2)
      this.arrived.push([header.getUint16(0), seq, seq, Date.now()])
    })
    this.host.services.pubsub.subscribe(TOPIC)
  }

  // Publish `perS` messages a second from Unix time `startS`, at random times over `seconds`.
  async load (startS, perS, seconds) {
    this.made = []
    this.arrived = []
    const length = Math.floor(perS * seconds + Math.random())
    const dueMs = Float64Array.from({ length }, () => (startS + Math.random() * seconds) * 1000)
    for (const atMs of dueMs.sort()) {
      if (atMs > Date.now()) await sleep(atMs - Date.now())
      const message = randomBytes(MESSAGE_BYTES)
      message.writeUInt16BE(this.number, 0)
      message.writeUInt32BE(++this.#seq, 2)
      this.made.push([this.number, this.#seq, Date.now()])
      await this.host.services.pubsub.publish(TOPIC, message)
    }
  }
}

const byNumber = (nodes, valueOf) => Object.fromEntries(nodes.map(node => [node.number, valueOf(node)]))

async function execute (nodes, command) {
  switch (command.do) {
    case 'join':
      for (const [number, address] of command.dial) {
        await nodes.find(node => node.number === number).host.dial(multiaddr(address))
      }
      return null
    case 'load':
      await Promise.all(nodes.map(node => node.load(command.start_s, command.per_s, command.seconds)))
      return null
    case 'take':
      return byNumber(nodes, node => [node.made, node.arrived])
    default:
      throw new Error(`unknown command: ${command.do}`)
  }
}

let nodes
for await (const line of createInterface({ input: process.stdin })) {
  const command = JSON.parse(line)
  if (nodes === undefined) {
    nodes = command.numbers.map(number => new GossipNode(number))
    await Promise.all(nodes.map(node => node.start()))
    console.log(JSON.stringify(byNumber(nodes, node => node.host.getMultiaddrs()[0].toString())))
  } else {
    console.log(JSON.stringify(await execute(nodes, command)))
  }
}
process.exit()

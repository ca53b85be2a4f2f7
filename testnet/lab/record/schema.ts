/** The layout of `testnet.json`. */
import { type Static, Type } from "typebox";

export const natKinds = ["none", "easy", "hard"] as const;

/** On record; see `process-tree.ts`. */
export const ProcessIdentity = Type.Object({
  pid: Type.Integer({ minimum: 2 }),
  startedAt: Type.String({ minLength: 1 }),
  /** What it has started belongs to it: see `membersOf`. */
  leadsGroup: Type.Optional(Type.Literal(true)),
  mark: Type.Optional(Type.Integer()),
});
export type ProcessIdentity = Readonly<Static<typeof ProcessIdentity>>;

const Port = Type.Integer({ minimum: 1, maximum: 65_535 });

/** Of a testnet whose programs are on loopback: the process that connects them, see `forwarder.ts`. */
export const Forwarder = Type.Object({
  process: ProcessIdentity,
  /** By which node `a` reaches the program of node `b`: `ports[a][b]`. The program of `a` listens on `ports[a][a]`. */
  ports: Type.Array(Type.Array(Port)),
  /** Who connects to it makes the process apply the faults on record. */
  control: Port,
});
export type Forwarder = Static<typeof Forwarder>;

const NullableText = Type.Union([Type.String(), Type.Null()]);

export const NodeRecord = Type.Object({
  index: Type.Integer({ minimum: 0 }),
  name: Type.String(),
  dataDir: Type.String(),
  /** Address that the daemon listens on; the system chooses the port. */
  listen: Type.String(),
  /** Of the daemon. Null before the first start and after `kill`. */
  process: Type.Union([ProcessIdentity, Type.Null()]),
  /** Of the program under test; null likewise, and if there is none. */
  program: Type.Union([ProcessIdentity, Type.Null()]),
  /** The command that is killing the node, whose processes look paused and then crashed meanwhile. */
  killedBy: Type.Optional(Type.Union([ProcessIdentity, Type.Null()])),
  /** Of the clock that the program sees. */
  clockOffsetMs: Type.Integer(),
  /** Reported by the daemon when it was ready. */
  peerId: NullableText,
  socketPath: NullableText,
  /** Empty while the daemon is starting. */
  addresses: Type.Array(Type.String()),
});
export type NodeRecord = Static<typeof NodeRecord>;

const NodeIndex = Type.Integer({ minimum: 0 });
const NodeIndexes = Type.Array(NodeIndex);

/** What `from` sends does not reach `to`. */
const OneWayCut = Type.Object({ from: NodeIndexes, to: NodeIndexes });
export type OneWayCut = Static<typeof OneWayCut>;

/** What happens to what one node sends to another. */
const LinkShape = Type.Object({
  latencyMs: Type.Optional(Type.Number()),
  jitterMs: Type.Optional(Type.Number()),
  /** The share of packets that is lost. */
  loss: Type.Optional(Type.Number()),
  bitsPerSecond: Type.Optional(Type.Number()),
  stall: Type.Optional(Type.Boolean()),
  resetPerSecond: Type.Optional(Type.Number()),
});
export type LinkShape = Static<typeof LinkShape>;

const Link = Type.Object({ from: NodeIndex, to: NodeIndex, shape: LinkShape });
export type Link = Static<typeof Link>;

/** Of a testnet whose nodes have network namespaces: who holds these, and what cuts them. */
const Netns = Type.Object({
  holder: ProcessIdentity,
  cutBy: Type.Union([Type.Literal("nft"), Type.Literal("route")]),
  /** Which nodes are behind a router; see `netns/nat.ts`. Absent if none is. */
  nat: Type.Optional(Type.Array(Type.Enum(natKinds))),
  /** Shapes links and is the routers, if any; see `netns/switch.ts`. */
  switch: Type.Optional(ProcessIdentity),
});

/** A program of the user that runs on each node. */
const Program = Type.Object({
  /** For `sh`, with the placeholders of `testnet/lab/processes/program.ts`. */
  command: Type.String(),
  /** Its working folder. */
  folder: Type.String(),
  /** True if the nodes have no daemon. */
  isAlone: Type.Boolean(),
  /** Path of libfaketime; absent if clocks cannot be changed. */
  clockLibrary: Type.Optional(Type.String()),
});
export type Program = Static<typeof Program>;

const NetworkFaults = Type.Object({
  /** Nodes in different groups cannot reach each other; null when healed. */
  partition: Type.Union([Type.Array(NodeIndexes), Type.Null()]),
  oneWay: Type.Array(OneWayCut),
  /** Whether daemons on loopback imitate dropped packets. Other partitions are always silent. */
  silent: Type.Optional(Type.Boolean()),
  links: Type.Array(Link),
});
export type NetworkFaults = Static<typeof NetworkFaults>;

export const TestnetRecord = Type.Object({
  version: Type.Literal(1),
  /** Lets the reaper tell its testnet from a later one in the same folder. */
  id: Type.Optional(Type.String()),
  reaper: Type.Optional(ProcessIdentity),
  /** When this process has ended, the reaper removes the testnet. */
  owner: Type.Optional(ProcessIdentity),
  /** `starting` until `up` has let its daemons go. `failed`: only logs are left, and the next `up` removes them. */
  phase: Type.Enum(["starting", "up", "failed"]),
  nodes: Type.Array(NodeRecord, { minItems: 1, maxItems: 254 }),
  ...NetworkFaults.properties,
  /** Present while the faults above are still being applied: those that are known to hold. See `changeFaults`. */
  applied: Type.Optional(NetworkFaults),
  /** Absent when the nodes are on loopback. */
  netns: Type.Optional(Netns),
  /** Absent unless programs are on loopback. */
  forwarder: Type.Optional(Forwarder),
  /** Absent unless the programs speak Maelstrom's protocol. The token keeps other users of the machine from calling it. */
  router: Type.Optional(
    Type.Object({ process: ProcessIdentity, port: Port, token: Type.String() }),
  ),
  program: Type.Optional(Program),
});
export type TestnetRecord = Static<typeof TestnetRecord>;

/**
 * Records the writes to a testnet, and which earlier writes each node had certainly seen: those that were acknowledged to
 * it, that it has read, or that were known to a node with an equal state. It relies on no timestamp of a daemon.
 */
export type RecordedOp = {
  /** Also what it writes. */
  readonly id: string;
  readonly node: number;
  /** Type and key, and of a set the element. */
  readonly subject: string;
  readonly deletes: boolean;
  /** Of a counter. */
  readonly by: number;
  /** Of a document: the insertion whose text it takes away. */
  readonly removes: RecordedOp | undefined;
  readonly startedAt: number;
  /** Infinity without an answer: it may still happen. */
  endedAt: number;
  acked: boolean;
  /** The error that it got instead of an acknowledgement. */
  error?: unknown;
  /** Operations on the subject that its node had surely seen. */
  readonly knows: ReadonlySet<RecordedOp>;
  /** Upper bound: which nodes could reach each other at the time. */
  readonly hears: Reachability;
};

/** Whether what `from` writes may reach `to`, over any path. */
export type Reachability = (to: number, from: number) => boolean;

export type OpOptions = {
  readonly id?: string;
  readonly deletes?: boolean;
  readonly by?: number;
  readonly removes?: RecordedOp;
};

type HistoryOptions = {
  readonly now?: () => number;
  /** Any holder may answer a node's request. Then a write surely knows only what all nodes had agreed on, and may know anything. */
  readonly isForwarded?: boolean;
};

const allReachable: Reachability = () => true;
/** Stands for the node that has answered a forwarded write. */
const someHolder = -1;

export class History {
  readonly #ops: RecordedOp[] = [];
  readonly #byId = new Map<string, RecordedOp>();
  readonly #bySubject = new Map<string, RecordedOp[]>();
  /** By node and subject. */
  readonly #known = new Map<number, Map<string, Set<RecordedOp>>>();
  readonly #now: () => number;
  readonly #isForwarded: boolean;
  #hears = allReachable;
  #count = 0;

  constructor({ now = () => performance.now(), isForwarded = false }: HistoryOptions = {}) {
    this.#now = now;
    this.#isForwarded = isForwarded;
  }

  get acknowledged(): number {
    return this.#ops.filter(({ acked }) => acked).length;
  }

  get unanswered(): number {
    return this.#ops.length - this.acknowledged;
  }

  get subjects(): string[] {
    return [...this.#bySubject.keys()];
  }

  on(subject: string): readonly RecordedOp[] {
    return this.#bySubject.get(subject) ?? [];
  }

  byId(id: string): RecordedOp | undefined {
    return this.#byId.get(id);
  }

  /** Holds for what begins from now on. */
  cut(hears: Reachability): void {
    if (!this.#isForwarded) this.#hears = hears;
  }

  nextId(node: number): string {
    return `${node}.${this.#count++}`;
  }

  /** It may happen from now on. */
  begin(node: number, subject: string, options: OpOptions = {}): RecordedOp {
    const { id = this.nextId(node), deletes = false, by = 0, removes } = options;
    const op: RecordedOp = {
      id,
      node,
      subject,
      deletes,
      by,
      removes,
      startedAt: this.#now(),
      endedAt: Infinity,
      acked: false,
      knows: new Set(this.#knownTo(node, subject)),
      hears: this.#hears,
    };
    this.#ops.push(op);
    this.#byId.set(id, op);
    this.#bySubject.getOrInsert(subject, []).push(op);
    return op;
  }

  ack(op: RecordedOp): void {
    op.acked = true;
    op.endedAt = this.#now();
    this.#knownTo(this.#isForwarded ? someHolder : op.node, op.subject).add(op);
  }

  /** The node was seen to show what the operation wrote. */
  saw(node: number, op: RecordedOp): void {
    if (this.#isForwarded) return;
    const known = this.#knownTo(node, op.subject);
    known.add(op);
    for (const before of op.knows) known.add(before);
  }

  /** The nodes had equal states while none of them wrote. With forwarding, they have to be all nodes. */
  agreed(nodes: readonly number[]): void {
    for (const subject of this.subjects) {
      const all = new Set<RecordedOp>();
      for (const node of [...nodes, someHolder]) {
        for (const op of this.#known.get(node)?.get(subject) ?? []) all.add(op);
      }
      if (all.size === 0) continue;
      for (const node of nodes) this.#subjects(node).set(subject, new Set(all));
    }
  }

  #subjects(node: number): Map<string, Set<RecordedOp>> {
    return this.#known.getOrInsert(node, new Map());
  }

  #knownTo(node: number, subject: string): Set<RecordedOp> {
    const subjects = this.#subjects(node);
    return subjects.getOrInsert(subject, new Set());
  }
}

/** Whether `later` may have been made by a node that had seen `earlier`. */
export function couldSee(later: RecordedOp, earlier: RecordedOp): boolean {
  if (later.knows.has(earlier)) return true;
  if (later === earlier || earlier.startedAt >= later.endedAt) return false;
  // what was not answered may have happened after the cut, and between two cuts everybody hears everybody
  if (!later.acked || later.hears !== earlier.hears) return true;
  return later.hears(later.node, earlier.node);
}

/** Raft's elections and log replication (Ongaro and Ousterhout, 2014), in memory. */
import { call, node } from "../protocol.ts";
import type { Bug } from "./bugs.ts";

type Entry<Command> = { term: number; command: Command };
/** `length` and `lastTerm` describe a candidate's log, or the part of a leader's log that precedes the entries sent. */
type Header = { term: number; from: string; length: number; lastTerm: number };
type Append<Command> = Header & { entries: Entry<Command>[]; committed: number };

const heartbeatMs = 100;
const electionTimeoutMs = 500;
const nextElectionAt = (): number => performance.now() + (1 + Math.random()) * electionTimeoutMs;
const majority = (): number => Math.floor((node.peers.length + 1) / 2) + 1;

export class Raft<Command> {
  leader: string | undefined;
  readonly #apply: (command: Command) => object;
  readonly #bug: Bug | undefined;
  readonly #log: Entry<Command>[] = [];
  readonly #waiting = new WeakMap<Entry<Command>, (result: object) => void>();
  /** How many of the leader's entries each peer has confirmed in this term. */
  readonly #confirmed = new Map<string, number>();
  #term = 0;
  #votedFor: string | undefined;
  #committed = 0;
  #electionAt = nextElectionAt();

  constructor(apply: (command: Command) => object, bug?: Bug) {
    this.#apply = apply;
    this.#bug = bug;
    setInterval(() => {
      if (this.leader === node.id) this.#replicate();
      else if (node.id !== "" && performance.now() > this.#electionAt) this.#campaign();
    }, heartbeatMs).unref();
  }

  /** Only the leader may propose. Resolves with the command's result if it is ever committed. */
  propose(command: Command): Promise<object> {
    return new Promise((resolve) => {
      const entry = { term: this.#term, command };
      this.#waiting.set(entry, resolve);
      this.#log.push(entry);
      this.#replicate();
    });
  }

  vote({ term, from, length, lastTerm }: Header): object {
    this.#observe(term);
    const own = this.#header(this.#log.length);
    const isUpToDate = lastTerm === own.lastTerm ? length >= own.length : lastTerm > own.lastTerm;
    const isEligible = isUpToDate || this.#bug === "votes-for-stale-log";
    const ok = isEligible && term === this.#term && this.#votedFor === undefined;
    if (ok) {
      this.#votedFor = from;
      this.#electionAt = nextElectionAt();
    }
    return { term: this.#term, ok };
  }

  /** A leader sends everything after what this node has confirmed, so the preceding entries always match. */
  append({ term, from, length, entries, committed }: Append<Command>): object {
    this.#observe(term);
    if (term < this.#term) return { term: this.#term, ok: false };
    this.leader = from;
    this.#electionAt = nextElectionAt();
    for (const [at, entry] of entries.entries()) {
      if (this.#log[length + at]?.term !== entry.term)
        this.#log.splice(length + at, Infinity, entry);
    }
    this.#commit(committed);
    return { term, ok: true };
  }

  #observe(term: number): void {
    if (term <= this.#term) return;
    if (this.leader === node.id) this.#electionAt = nextElectionAt();
    this.#term = term;
    this.#votedFor = undefined;
    this.leader = undefined;
    this.#confirmed.clear();
  }

  #header(length: number): Header {
    return { term: this.#term, from: node.id, length, lastTerm: this.#log[length - 1]?.term ?? 0 };
  }

  /** Calls `onAccepted` if the peer accepts before the term ends. */
  async #ask(peer: string, request: object, onAccepted: () => void): Promise<void> {
    const { term, ok } = await call(peer, request);
    this.#observe(term);
    if (ok && term === this.#term) onAccepted();
  }

  #campaign(): void {
    this.#observe(this.#term + 1);
    this.#votedFor = node.id;
    this.#electionAt = nextElectionAt();
    let votes = 0;
    const countVote = (): void => {
      if (++votes === majority()) this.leader = node.id;
    };
    countVote();
    const request = { type: "vote", ...this.#header(this.#log.length) };
    for (const peer of node.peers) void this.#ask(peer, request, countVote);
  }

  #confirmedBy(peer: string): number {
    return this.#confirmed.get(peer) ?? 0;
  }

  #replicate(): void {
    const end = this.#log.length;
    for (const peer of node.peers) {
      const header = this.#header(this.#confirmedBy(peer));
      const entries = this.#log.slice(header.length);
      const request = { type: "append", ...header, entries, committed: this.#committed };
      void this.#ask(peer, request, () => {
        this.#confirmed.set(peer, Math.max(end, this.#confirmedBy(peer)));
        this.#commitConfirmed();
      });
    }
    this.#commitConfirmed();
  }

  #commitConfirmed(): void {
    const lengths = [this.#log.length, ...node.peers.map((peer) => this.#confirmedBy(peer))];
    const quorum = this.#bug === "commits-alone" ? 1 : majority();
    const length = lengths.toSorted((a, b) => b - a)[quorum - 1]!;
    if (this.#log[length - 1]?.term === this.#term) this.#commit(length);
  }

  #commit(length: number): void {
    for (const entry of this.#log.slice(this.#committed, length)) {
      const result = this.#apply(entry.command);
      this.#committed++;
      this.#waiting.get(entry)?.(result);
    }
  }
}

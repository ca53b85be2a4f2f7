/** What a workload consists of. A workload does no I/O of its own, and takes all its choices from the seed. */
import type { Random } from "../../../../src/core/ports.ts";

export type Body = Readonly<Record<string, unknown>>;
export type Request = Body & { readonly type: string };

/**
 * Sends a request to the client's node, and resolves with the body of its `TYPE_ok` reply. It rejects after an error reply or a timeout,
 * which the client then records as the outcome of the action.
 */
export type Ask = (request: Request) => Promise<Body>;

/** One operation of the history. `f`, `key` and `value` are those of its `invoke` event. */
export type Action = {
  readonly f: string;
  readonly key?: number;
  readonly value?: unknown;
  /** Resolves with the value of the `ok` event. */
  perform(ask: Ask): Promise<unknown>;
};

/** The actions of one client, which performs one at a time. */
export type Script = {
  next(): Action;
  /** Yields the final reads, each after the previous one has ended. They follow the last write and the last fault. */
  finalReads?(): Iterable<Action>;
};

/** The numbers are Maelstrom's flags. Each workload has its own defaults for them. */
export type ScriptOptions = {
  readonly random: Pick<Random, "float">;
  readonly keyCount?: number | undefined;
  readonly maxTxnLength?: number | undefined;
  readonly maxWritesPerKey?: number | undefined;
};

/** A client's place among all. It talks to the node `index % nodes`. */
export type Seat = { readonly index: number; readonly clients: number; readonly nodes: number };

/** Is called once for a run. The result is called once for each client, so scripts can share state such as the next unique value. */
export type Scripts = (options: ScriptOptions) => (seat?: Seat) => Script;

/** An action throws this for a reply that Maelstrom would refuse. The client adds the node and the reply. */
export class MalformedReply extends Error {}

export function fieldOf(reply: Body, name: string): unknown {
  if (reply[name] === undefined) throw new MalformedReply(`"${name}" is missing`);
  return reply[name];
}

const definiteErrors: readonly unknown[] = [1, 10, 11, 12, 14, 20, 21, 22, 30];

/** `Ask` rejects with this for a reply of the type `error`. */
export class ErrorReply extends Error {
  readonly code: unknown;

  constructor(code: unknown) {
    super();
    this.code = code;
  }

  /** True if the error says that the request had no effect; all others leave that open. */
  get isDefinite(): boolean {
    return definiteErrors.includes(this.code);
  }
}

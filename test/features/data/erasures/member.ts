/** A member in this process, without a network, that writes and undoes keys of every type. */
import type { Value } from "../../../../src/core/value.ts";
import { getRecord, recordChange } from "../../../../src/crdt/record.ts";
import { Documents } from "../../../../src/features/data/documents/documents.ts";
import { perform } from "../../../../src/features/data/documents/worker.ts";
import type { ErasableType, RestoreQuery } from "../../../../src/features/data/erasure-schema.ts";
import type { TypePlace } from "../../../../src/features/data/erasures/erased-keys.ts";
import {
  chooseErasures,
  listErasures,
  restoreKey,
} from "../../../../src/features/data/erasures/restore.ts";
import { timestampText } from "../../../../src/state/hybrid-clock.ts";
import type { Write } from "../../../../src/state/write.ts";
import { seededRandom } from "../../../../harness/seeded-random.ts";
import { silentLog } from "../../../../harness/silent-log.ts";
import { wallMs } from "../../../../harness/state.ts";
import { Node, ns, text } from "../../../crdt/writing-node.ts";

const signal = new AbortController().signal;
const clock = {
  wallMs: () => wallMs,
  monotonicMs: () => 0,
  sleep: async () => {},
  after: () => () => {},
};

export class Member extends Node {
  readonly documents: Documents;
  /** Runs once, before the next request is written. */
  beforeWrite: (() => void) | undefined;
  readonly progress: number[][] = [];
  readonly #node = {
    onChange: () => () => {},
    write: async (
      _: string,
      writes: readonly Write[],
      _signal?: AbortSignal,
      { atomic = false } = {},
    ) => {
      const { beforeWrite } = this;
      this.beforeWrite = undefined;
      beforeWrite?.();
      if (atomic) this.writeBatch(...writes);
      else this.write(...writes);
      return this.state.clock.last;
    },
  };

  constructor(name: string) {
    super(name);
    this.state.keepHistory({ ageMs: 1e9, bytes: 2 ** 26 }, wallMs - 1);
    const copies = new Map();
    const thread = { generation: 0, ask: async (request: never) => perform(copies, request) };
    const deps = {
      ...this.place("doc"),
      thread,
      log: silentLog,
      random: seededRandom(1),
      metrics: { count() {} },
    };
    this.documents = new Documents(deps as never);
  }

  place(type: ErasableType): TypePlace {
    return { type, state: this.state, namespace: ns, node: this.#node, clock } as never;
  }

  async undo(type: ErasableType, options: Omit<RestoreQuery, "type"> = {}) {
    const [place, query] = [this.place(type), { type, ...options }];
    const erasures = await chooseErasures(place, "k", query, signal);
    const chosen = { place, documents: this.documents, key: "k", erasures, signal };
    return restoreKey(chosen, query, (...counts) => this.progress.push(counts));
  }

  /** The latest first. */
  async stamps(type: ErasableType): Promise<string[]> {
    return Array.from(await listErasures(this.place(type), "k", signal), ({ stamp }) =>
      timestampText(stamp),
    );
  }

  get holds(): number {
    return this.state.history.unseen.totals().holds;
  }

  set(fields: Record<string, string | undefined>): void {
    const changes = Object.entries(fields).map(([name, value]) => ({
      name,
      value: value === undefined ? value : text(value),
    }));
    this.write(recordChange(this.state, ns, "k", changes));
  }

  fields(): Record<string, string> {
    const textOf = ({ bytes }: Value): string => Buffer.from(bytes).toString();
    return Object.fromEntries(
      getRecord(this.state, ns, "k")?.fields.map(({ name, value }) => [name, textOf(value)]) ?? [],
    );
  }

  async text(): Promise<string | undefined> {
    return (await this.documents.get(ns, "k"))?.text;
  }

  async edit(change: (old: string) => string): Promise<void> {
    const base = (await this.text()) ?? "";
    await this.documents.edit(ns, "k", { base, text: change(base) });
  }

  deleteDocument(): Promise<bigint> {
    return this.documents.delete(ns, "k");
  }
}

/** Later ones have later clocks, so that their concurrent writes win. */
export function members(): [Member, Member, Member] {
  const all = ["ann", "bob", "cat"].map((name) => new Member(name));
  for (const [at, member] of all.entries()) member.nowMs += at * 1_000;
  return all as [Member, Member, Member];
}

/** What the fault tests need from each kind of data that they write to. */
import { setTimeout as sleep } from "node:timers/promises";
import type { LiveNode, LiveTestnet } from "../../lab/processes/nodes.ts";
import type { Finding } from "./check-history.ts";
import type { Reachability } from "./history.ts";

export const dataKinds = ["public", "private", "sharded", "folder"] as const;
export type DataKind = (typeof dataKinds)[number];

export type LoadOptions = {
  /** Of its keys or paths; it ends with a slash. */
  readonly prefix: string;
  readonly random: () => number;
  /** See Writers. */
  readonly plain?: boolean;
};

/** The rate of file changes, relative to that of key writes. */
export const fileShare = 1 / 4;

/** The keys or files of a load with fixed data. */
export type Cells = {
  readonly type: "register" | "file";
  /** Without a value it deletes a key. Rejects if it was not acknowledged. */
  write(
    live: LiveNode,
    name: string,
    value: string | undefined,
    signal: AbortSignal,
  ): Promise<unknown>;
  read(live: LiveNode): Promise<ReadonlyMap<string, string>>;
};

/** A namespace or a folder that all nodes can write to. */
export type Space<Made extends Load = Load> = {
  readonly kind: DataKind;
  readonly cells: Cells;
  begin(options: LoadOptions): Made;
  /** Why these nodes do not agree yet; undefined if they do. Rejects if one does not answer. */
  difference(nodes: readonly LiveNode[]): Promise<string | undefined>;
};

/** `count` writes, evenly over `forMs`. When the signal aborts, the write in flight counts as unanswered. */
export type Pace = { readonly count: number; readonly forMs: number; readonly signal: AbortSignal };

/** `text` is equal if and only if two nodes show the same. */
export type View = { readonly text: string; readonly findings: readonly Finding[] };

/** Random writes under one prefix, and their record. */
export type Load = {
  readonly kind: DataKind;
  readonly acknowledged: number;
  /** Writes that failed or got no answer; they may have happened. */
  readonly unanswered: number;
  /** The number of keys, elements or files that a view checks. */
  readonly subjects: number;
  /** Writes what is to be deleted later. Rejects if a node does not take a write. */
  prepare(nodes: readonly LiveNode[]): Promise<void>;
  writeMany(testnet: LiveTestnet, node: number, pace: Pace): Promise<void>;
  /** The nodes had equal states while none of them wrote. */
  agreed(nodes: readonly number[]): void;
  cut(hears: Reachability): void;
  /** What the node shows, and what of it contradicts the acknowledged writes. */
  view(live: LiveNode): Promise<View>;
};

type Counts = Pick<Load, "acknowledged" | "unanswered">;

export function tally(all: readonly Counts[]): Counts {
  const sum = (name: keyof Counts): number => all.reduce((total, each) => total + each[name], 0);
  return { acknowledged: sum("acknowledged"), unanswered: sum("unanswered") };
}

/** Acknowledged writes of each kind of data. */
export type CountsByKind = Partial<Record<DataKind, number>>;

export function countByKind(all: readonly (Counts & { readonly kind: DataKind })[]): CountsByKind {
  return Object.fromEntries(all.map(({ kind, acknowledged }) => [kind, acknowledged]));
}

/** `12 public, 3 folder`. */
export function countsText(counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .map(([name, count]) => `${count} ${name}`)
    .join(", ");
}

/** The delay before retrying a node that is down. */
const retryMs = 100;

/** `write` returns false if the node is down; then it is tried again, and catches up afterwards. */
export async function writeEvenly(
  { count, forMs, signal }: Pace,
  write: () => Promise<boolean> | boolean,
): Promise<void> {
  const startedAt = performance.now();
  const pause = (ms: number): Promise<void> =>
    sleep(ms, undefined, { signal }).catch(() => undefined);
  for (let done = 0; done < count && !signal.aborted;) {
    const early = startedAt + (forMs * done) / count - performance.now();
    if (early > 0) await pause(early);
    if (await write()) done++;
    else await pause(retryMs);
  }
}

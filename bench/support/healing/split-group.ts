/** A group that can be cut in two, of Coterie's daemons or of a peer's. All times are Unix milliseconds. */
export type SplitGroup = {
  readonly members: readonly Member[];
  readonly link: Link;
  /** What the benchmark has done and seen so far, to be kept with the logs. */
  readonly events: { readonly what: string; readonly time: number }[];
  /** Changes something on every member. Resolves with a function that waits until all have every change. */
  write(): Promise<() => Promise<void>>;
  /** Sums over all members since they started, by name. */
  counts(): Promise<Figures>;
};

/** The connection between the halves. */
export type Link = { cut(): Promise<unknown>; restore(): Promise<unknown> };

export type Member = {
  /** How the logs of the others refer to this member. */
  readonly id: string;
  readonly pid: number;
  logText(): string;
  /** What this member has logged about the others, oldest first. */
  changes(): readonly StatusChange[];
};

export type StatusChange = {
  readonly time: number;
  readonly peer: string;
  readonly status: string;
};

export type Figures = Record<string, number>;

export const cpuSeconds = "CPU seconds";

export function halvesOf<Item>(members: readonly Item[]): [Item[], Item[]] {
  const middle = Math.floor(members.length / 2);
  return [members.slice(0, middle), members.slice(middle)];
}

import type { ReasonCode } from "./reasons.ts";

/** How much data: changes of a state, paths of a folder, or shares. */
export type Amount = {
  readonly items: number;
  readonly bytes: number;
  /** When the oldest was written, in Unix ms. */
  readonly oldestAt?: number | undefined;
  /** True if counting stopped early. */
  readonly isAtLeast?: boolean | undefined;
};

/** What a member lacks. It has everything only if `items` is 0 and there is no `reason`. */
export type Lack = Amount & {
  /** Those of `items` that it will never take, such as paths that it ignores. */
  readonly declined?: number | undefined;
  /** @internal Those of a folder's `items` that do not count as files, such as directories and deletions. */
  readonly nonFiles?: number | undefined;
  /** Why waiting may not help, such as `the folder is paused`. */
  readonly reason?: string | undefined;
  /** @internal The code of `reason`. */
  readonly code?: ReasonCode | undefined;
  /** @internal In what a member offers: true if `reason` is about this node. */
  readonly isLocal?: boolean | undefined;
  /** @internal The amounts by reason, if there are several. A sum has none. */
  readonly parts?: readonly Lack[] | undefined;
  /** A few of the paths. */
  readonly examples?: readonly string[] | undefined;
};

export const nothing: Amount = { items: 0, bytes: 0 };

export const isNothing = ({ items, reason }: Lack): boolean => items === 0 && reason === undefined;

/** True if the member has all that it will ever take. */
export const isSettled = ({ items, declined = 0, reason }: Lack): boolean =>
  items <= declined && reason === undefined;

export const partsOf = (lack: Lack): readonly Lack[] =>
  lack.parts ?? (isNothing(lack) ? [] : [lack]);

/** The first reason and the first examples stay. */
export function sumOf(parts: Iterable<Lack>): Lack {
  let sum: Lack = nothing;
  for (const part of parts) {
    const times = [sum.oldestAt, part.oldestAt].filter((at) => at !== undefined);
    sum = {
      items: sum.items + part.items,
      bytes: sum.bytes + part.bytes,
      oldestAt: times.length === 0 ? undefined : Math.min(...times),
      isAtLeast: sum.isAtLeast || part.isAtLeast,
      declined: (sum.declined ?? 0) + (part.declined ?? 0) || undefined,
      nonFiles: (sum.nonFiles ?? 0) + (part.nonFiles ?? 0) || undefined,
      reason: sum.reason ?? part.reason,
      code: sum.reason === undefined ? part.code : sum.code,
      examples: sum.examples ?? part.examples,
    };
  }
  return sum;
}

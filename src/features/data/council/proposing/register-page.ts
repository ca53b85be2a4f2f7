/**
 * Reads a range of registers with one question to each voter. A register counts as read if a majority holds the same, as in a single
 * read. Any other is left to a single read, which repairs it.
 */
import { compareBytes, encodeUtf8 } from "../../../../core/codec.ts";
import type { Voter, VoterSet } from "../voters.ts";
import type { ListedRegisters, VoterState } from "../voting/acceptor.ts";
import { Proposal } from "./proposal.ts";

export type ReadRegister = Pick<VoterState, "register" | "ageMs">;

export type RegisterPage = {
  /** In the order of the keys' bytes. `read` is undefined for a register that must be read singly. */
  readonly registers: readonly { readonly key: string; readonly read: ReadRegister | undefined }[];
  readonly isLast: boolean;
};

export type VoterPage = { readonly voter: Voter; readonly answer: ListedRegisters };

type Holdings = {
  readonly voter: Voter;
  readonly states: ReadonlyMap<string, VoterState>;
  readonly isLast: boolean;
};

const neverWritten: VoterState = {
  promised: "",
  accepted: "",
  register: { version: 0, value: null, changes: [] },
  ageMs: 0,
};

/** Merges the pages of a majority. The result ends where the shortest one does, since that voter has said nothing about later keys. */
export function majorityPage(voters: VoterSet, pages: readonly VoterPage[]): RegisterPage {
  const all = pages.map(holdingsOf);
  const keys = sortedByBytes(new Set(all.flatMap(({ states }) => [...states.keys()])));
  const ends = new Set(
    all.flatMap(({ states, isLast }) => (isLast ? [] : [...states.keys()].at(-1)!)),
  );
  const end = keys.findIndex((key) => ends.has(key));
  const covered = end < 0 ? keys : keys.slice(0, end + 1);
  return {
    registers: covered.map((key) => ({ key, read: agreedRead(voters, all, key) })),
    isLast: end < 0,
  };
}

/** What one voter holds, which may be stale. */
export function stalePage(page: VoterPage): RegisterPage {
  const { states, isLast } = holdingsOf(page);
  return { registers: Array.from(states, ([key, read]) => ({ key, read })), isLast };
}

function holdingsOf({ voter, answer }: VoterPage): Holdings {
  const states = new Map(answer.registers.map((state) => [state.key, state]));
  return { voter, states, isLast: answer.isLast || states.size === 0 };
}

function agreedRead(
  voters: VoterSet,
  all: readonly Holdings[],
  key: string,
): ReadRegister | undefined {
  const read = new Proposal({ id: "", voters, change: undefined, prepared: undefined, ballot: "" });
  for (const { voter, states } of all) {
    read.receive(voter, states.get(key) ?? neverWritten);
    if (read.result !== undefined) break;
  }
  return read.result;
}

function sortedByBytes(keys: Iterable<string>): string[] {
  return Array.from(keys, (key) => ({ key, bytes: encodeUtf8(key) }))
    .toSorted((a, b) => compareBytes(a.bytes, b.bytes))
    .map(({ key }) => key);
}

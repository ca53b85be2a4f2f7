/** Questions to a majority of the voters that concern more than one register. */
import { CoterieError } from "../../../../core/errors.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { councilLimits } from "../limits.ts";
import type { Answer, Question, QuestionKind } from "../protocol.ts";
import { isMajority, type Voter, voterId, type VoterSet, votersOf } from "../voters.ts";

export type VoterLinks = {
  ask<Kind extends QuestionKind>(
    peer: PeerId,
    kind: Kind,
    question: Question<Kind>,
  ): Promise<Answer<Kind>>;
  /** For errors. */
  nameOf(voter: Pick<Voter, "peer">): string;
};

/** Asks all voters. Rejects with `NO_QUORUM` unless a majority answers. Once one has, the others have until `grace` resolves. */
export async function askMajority<T>(
  { nameOf }: VoterLinks,
  voters: VoterSet,
  ask: (voter: Voter) => Promise<T>,
  grace?: () => Promise<void>,
): Promise<T[]> {
  const all = votersOf(voters);
  const answers = new Map<string, T>();
  const hasAnswered = (voter: Voter): boolean => answers.has(voterId(voter));
  const enough = Promise.withResolvers<void>();
  const asked = all.map(async (voter) => {
    answers.set(voterId(voter), await ask(voter));
    if (grace !== undefined && isMajority(voters, hasAnswered)) enough.resolve(grace());
  });
  await Promise.race([Promise.allSettled(asked), enough.promise]);
  if (isMajority(voters, hasAnswered)) return [...answers.values()];
  const missing = all.filter((voter) => !hasAnswered(voter)).map(nameOf);
  throw new CoterieError("NO_QUORUM", `too few voters answer; missing: ${missing.join(", ")}`, {
    hint: "try again when a majority is connected",
  });
}

/**
 * Keys of all registers that any majority holds and that begin with the prefix, sorted. Only voters of this epoch answer, since others may
 * still accept new ones.
 */
export async function listKeys(
  links: VoterLinks,
  voters: VoterSet,
  prefix: string,
): Promise<string[]> {
  const { epoch } = voters;
  const lists = await askMajority(links, voters, ({ peer, store }) =>
    keysOf(links, peer, { epoch, voter: store, prefix }),
  );
  return [...new Set(lists.flat())].toSorted();
}

/** Reads all pages of one voter's keys. */
export async function keysOf(
  links: VoterLinks,
  peer: PeerId,
  question: Omit<Question<"list">, "after">,
): Promise<string[]> {
  const keys: string[] = [];
  for (;;) {
    const listed = await links.ask(peer, "list", { ...question, after: keys.at(-1) ?? "" });
    if (!Array.isArray(listed)) throw new CoterieError("REFUSED", "the voter sent no valid answer");
    if (listed.length === 0) return keys;
    for (const key of listed) keys.push(key);
  }
}

/** Works on many registers at a time, but on no more than voters answer at once. Stops at the first failure. */
export async function mapRegisters<T>(
  keys: readonly string[],
  work: (key: string) => Promise<T>,
): Promise<T[]> {
  const results: T[] = [];
  for (const batch of batchesOf(keys))
    for (const result of await Promise.all(batch.map(work))) results.push(result);
  return results;
}

export function* batchesOf<T>(keys: readonly T[]): Generator<T[]> {
  for (let at = 0; at < keys.length; at += councilLimits.registersAtOnce)
    yield keys.slice(at, at + councilLimits.registersAtOnce);
}

/**
 * Rebuilds a council that has lost its majority, from what the surviving voters hold. The result is a new council under the same name, so
 * the old one stays untouched until the new one is complete.
 */
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { invariant } from "../../../../core/invariant.ts";
import type { Floor } from "../voting/acceptor.ts";
import type { Council } from "../council.ts";
import { refenced } from "../leases/leases.ts";
import { councilLimits } from "../limits.ts";
import { batchesOf, keysOf, mapRegisters } from "../proposing/majority.ts";
import { queuePrefix } from "../register.ts";
import { type ChoiceRules, choose, copyId, type Discard, type Holding } from "./recovery-choice.ts";
import { isMajority, type Voter, voterId, votersOf } from "../voters.ts";

/** `isIntact` is false for a voter that was restored or moved: it may have forgotten votes. */
type Survivor = { readonly council: Council; readonly voter: Voter; readonly isIntact: boolean };

export type Salvage = {
  /** Two, if admins have made them at the same time. */
  readonly councils: readonly Council[];
  readonly survivors: readonly Survivor[];
  readonly missing: readonly Voter[];
  readonly rules: ChoiceRules;
  /** False if every majority includes an intact survivor, so that no change can be lost. */
  readonly mayBeStale: boolean;
  /** Of the registers that have a value, and of those on which the survivors differ. */
  readonly keys: readonly string[];
  readonly disputedKeys: readonly string[];
  /** Above all versions that the lost voters can have reached. */
  readonly floor: Floor;
};

/** Takes discarded values, a few at a time. A recovery fails if it rejects. */
export type OnDiscards = (discards: readonly Discard[]) => Promise<void>;

/** No register has this key, so a voter answers with the version of its floor. */
const floorKey = "floor";

/** Rejects with `NO_QUORUM` if no voter has registers to offer. See `findPreferred` for `prefer`. */
export async function salvage(
  councils: readonly Council[],
  nowMs: number,
  prefer?: string,
): Promise<Salvage> {
  const { survivors, missing, keys } = await findSurvivors(councils);
  if (survivors.length === 0) {
    throw new CoterieError("NO_QUORUM", "no voter that still has the registers answers", {
      hint: `start one; if none is left, an owner can start over: coterie council create ${councils[0]!.name} --voters A,B,C --replace`,
    });
  }
  const rules: ChoiceRules = {
    complete: new Set(councils.filter((one) => isComplete(one, survivors)).map(({ id }) => id)),
    preferred: prefer === undefined ? undefined : findPreferred(survivors, prefer),
  };
  const found = await mapRegisters([floorKey, ...keys], async (key) => {
    const holdings = await readAll(survivors, key);
    const { kept, isDisputed } = choose(key, holdings, rules);
    const version = Math.max(...holdings.map(({ state }) => state.register.version));
    return { key, hasValue: kept !== null, isDisputed, version };
  });
  const highest = found.reduce((most, { version }) => Math.max(most, version), 0);
  return {
    councils,
    survivors,
    missing,
    rules,
    mayBeStale: councils.length > 1 || rules.complete.size === 0,
    keys: found.flatMap(({ key, hasValue }) => (hasValue ? key : [])),
    disputedKeys: found.flatMap(({ key, isDisputed }) => (isDisputed ? key : [])),
    floor: floorAbove(highest, nowMs),
  };
}

/** Reports what `copyRegisters` would discard. */
export function previewDiscards(found: Salvage, onDiscards: OnDiscards): Promise<void> {
  return chooseEach(found, found.disputedKeys, onDiscards);
}

export function copyRegisters(found: Salvage, to: Council, onDiscards: OnDiscards): Promise<void> {
  const keys = [...new Set([...found.disputedKeys, ...found.keys])];
  return chooseEach(found, keys, onDiscards, (key, value) =>
    to.proposer
      .change(key, ({ version }) => refenced(key, value, version + 1), copyId)
      .catch((error: unknown) => {
        throw interruptedError(error);
      }),
  );
}

/** The values are read again, since all of them may not fit in memory. */
async function chooseEach(
  { survivors, rules }: Salvage,
  keys: readonly string[],
  onDiscards: OnDiscards,
  keep?: (key: string, value: string) => Promise<unknown>,
): Promise<void> {
  const chooseOne = async (key: string): Promise<readonly Discard[]> => {
    const holdings = await readAll(survivors, key);
    const { kept, discards } = choose(key, holdings, rules);
    const saved = [kept, ...discards.map(({ value }) => value)];
    invariant(
      holdings.every(({ state }) => isAmong(key, state.register.value, saved)),
      "a recovery keeps or saves every value that a survivor holds",
    );
    if (kept !== null) await keep?.(key, kept);
    return discards;
  };
  for (const batch of batchesOf(keys)) {
    const discards = (await Promise.all(batch.map(chooseOne))).flat();
    if (discards.length > 0) await onDiscards(discards);
  }
}

/** A deletion needs no saving, and a lease gets a new fencing token anyway. */
function isAmong(key: string, value: string | null, saved: readonly (string | null)[]): boolean {
  if (value === null) return true;
  return saved.some((one) => one !== null && refenced(key, one, 0) === refenced(key, value, 0));
}

/**
 * Versions grow more slowly than the milliseconds pass, so the clock also outruns those of a recovery that no survivor has heard of.
 * The gap is added only if the clock is evidently wrong, since it takes the versions ahead of all clocks for 12 days.
 */
function floorAbove(highest: number, nowMs: number): Floor {
  const byClock = Math.floor(nowMs) - councilLimits.recoveryEpochMs;
  const version = byClock > highest ? byClock : highest + councilLimits.recoveryVersionGap;
  return { counter: version, version };
}

/** True if every majority includes an intact survivor. */
function isComplete(council: Council, survivors: readonly Survivor[]): boolean {
  const { epoch, voters, replaced = voters } = council.voters;
  const isLost = (voter: Voter): boolean =>
    !survivors.some((one) => one.isIntact && voterId(one.voter) === voterId(voter));
  // During a change of the voters, the new ones may lack registers that the old ones decided alone.
  return ![voters, replaced].some((group) => isMajority({ epoch, voters: group }, isLost));
}

/** Returns the id of the one council that has a survivor of this name, or else whose id begins so. Throws `USAGE`. */
function findPreferred(survivors: readonly Survivor[], text: string): string {
  const nameOf = ({ council, voter }: Survivor): string => council.links.nameOf(voter);
  const named = survivors.filter((one) => nameOf(one) === text || one.voter.peer === text);
  const isId = named.length === 0 && text.length >= councilLimits.idDigitsShown;
  const matching = isId ? survivors.filter(({ council }) => council.id.startsWith(text)) : named;
  const [id, another] = new Set(matching.map(({ council }) => council.id));
  if (id !== undefined && another === undefined) return id;
  const choices = Array.from(
    Map.groupBy(survivors, ({ council }) => council.id.slice(0, councilLimits.idDigitsShown)),
    ([shortId, own]) => `${shortId} (${own.map(nameOf).join(", ")})`,
  );
  throw new CoterieError(
    "USAGE",
    `${JSON.stringify(text)} does not identify a council that answers`,
    {
      hint: `prefer one of these, by its id: ${choices.join(", ")}`,
    },
  );
}

async function findSurvivors(
  councils: readonly Council[],
): Promise<{ survivors: Survivor[]; missing: Voter[]; keys: string[] }> {
  const survivors: Survivor[] = [];
  const missing: Voter[] = [];
  const keys = new Set<string>();
  const ask = async (council: Council, voter: Voter): Promise<void> => {
    const [status] = await council.status([voter]);
    const question = { epoch: council.voters.epoch, voter: voter.store, prefix: "", salvage: true };
    // A voter that cannot be read is reported as missing.
    const held = await keysOf(council.links, voter.peer, question).catch(() => undefined);
    if (held === undefined) return void missing.push(voter);
    // Waiters that still live join the new council's queues by themselves.
    for (const key of held) if (!key.startsWith(queuePrefix)) keys.add(key);
    survivors.push({ council, voter, isIntact: status!.error === undefined });
  };
  await Promise.all(
    councils.flatMap((one) => votersOf(one.voters).map((voter) => ask(one, voter))),
  );
  return { survivors, missing, keys: [...keys].toSorted() };
}

function readAll(survivors: readonly Survivor[], key: string): Promise<Holding[]> {
  const read = async ({ council, voter, isIntact }: Survivor): Promise<Holding> => {
    const assumed = { epoch: council.voters.epoch, voter: voter.store, salvage: true };
    const question = { ...assumed, key, action: { kind: "read" } } as const;
    const state = await council.links.ask(voter.peer, "register", question);
    return { council: council.id, voter, isIntact, state };
  };
  return Promise.all(survivors.map(read)).catch((error: unknown) => {
    throw interruptedError(error);
  });
}

function interruptedError(cause: unknown): CoterieError {
  return new CoterieError("NO_QUORUM", "a voter stopped answering during the recovery", {
    hint: "nothing was changed; run the command again",
    cause: toCoterieError(cause),
  });
}

/**
 * Rebuilds a council that has lost its majority, from what the surviving voters hold. The result is a new council under the same name, so
 * the old one stays untouched until the new one is complete.
 */
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import type { Floor, VoterState } from "./acceptor.ts";
import type { Council } from "./council.ts";
import { refenced } from "./leases.ts";
import { councilLimits } from "./limits.ts";
import { keysOf, mapRegisters } from "./majority.ts";
import { isMajority, type Voter, voterId, votersOf } from "./voters.ts";

/** `isIntact` is false for a voter that was restored or moved: it may have forgotten votes. */
type Survivor = { readonly council: Council; readonly voter: Voter; readonly isIntact: boolean };

export type Salvage = {
  /** Two, if admins have made them at the same time. */
  readonly councils: readonly Council[];
  readonly survivors: readonly Survivor[];
  readonly missing: readonly Voter[];
  /** False if every majority includes an intact survivor, so that no change can be lost. */
  readonly mayBeStale: boolean;
  /** Of the registers that have a value, and of those on which the survivors differ. */
  readonly keys: readonly string[];
  readonly disputedKeys: readonly string[];
  /** Above all versions that the lost voters can have reached. */
  readonly floor: Floor;
};

/** No register has this key, so a voter answers with the version of its floor. */
const floorKey = "floor";

/** Rejects with `NO_QUORUM` if no voter has registers to offer. */
export async function salvage(councils: readonly Council[]): Promise<Salvage> {
  const { survivors, missing, keys } = await findSurvivors(councils);
  if (survivors.length === 0) {
    throw new CoterieError("NO_QUORUM", "no voter that still has the registers answers", {
      hint: `start one; if none is left, an owner can start over: coterie council create ${councils[0]!.name} --voters A,B,C --replace`,
    });
  }
  const found = await mapRegisters([floorKey, ...keys], async (key) => {
    const registers = (await readAll(survivors, key)).map(({ register }) => register);
    const { value } = registers[0]!;
    const isDisputed = registers.some((other) => other.value !== value);
    const version = Math.max(...registers.map((register) => register.version));
    return { key, hasValue: value !== null, isDisputed, version };
  });
  const highest = found.reduce((most, { version }) => Math.max(most, version), 0);
  const version = highest + councilLimits.recoveryVersionGap;
  const intact = new Set(
    survivors.flatMap(({ voter, isIntact }) => (isIntact ? voterId(voter) : [])),
  );
  const isLost = (voter: Voter): boolean => !intact.has(voterId(voter));
  return {
    councils,
    survivors,
    missing,
    // During a change of the voters, the new ones may lack registers that the old ones decided alone.
    mayBeStale:
      councils.length > 1 ||
      councils.some(({ voters: { epoch, voters, replaced = voters } }) =>
        [voters, replaced].some((group) => isMajority({ epoch, voters: group }, isLost)),
      ),
    keys: found.flatMap(({ key, hasValue }) => (hasValue ? key : [])),
    disputedKeys: found.flatMap(({ key, isDisputed }) => (isDisputed ? key : [])),
    floor: { counter: version, version },
  };
}

/** The values are read again, since all of them may not fit in memory. */
export async function copyRegisters({ survivors, keys }: Salvage, to: Council): Promise<void> {
  const copy = async (key: string): Promise<void> => {
    const { value } = (await readAll(survivors, key))[0]!.register;
    if (value === null) return;
    await to.proposer.change(key, ({ version }) => refenced(key, value, version + 1));
  };
  await mapRegisters(keys, copy).catch((error: unknown) => {
    throw interruptedError(error);
  });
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
    for (const key of held) keys.add(key);
    survivors.push({ council, voter, isIntact: status!.error === undefined });
  };
  await Promise.all(
    councils.flatMap((one) => votersOf(one.voters).map((voter) => ask(one, voter))),
  );
  return { survivors, missing, keys: [...keys].toSorted() };
}

/** Returns what the survivors hold of a register, the latest first. */
async function readAll(survivors: readonly Survivor[], key: string): Promise<VoterState[]> {
  const read = ({ council, voter: { peer, store } }: Survivor): Promise<VoterState> => {
    const assumed = { epoch: council.voters.epoch, voter: store, salvage: true };
    return council.links.ask(peer, "register", { ...assumed, key, action: { kind: "read" } });
  };
  const states = await Promise.all(survivors.map(read)).catch((error: unknown) => {
    throw interruptedError(error);
  });
  return states.toSorted(
    (a, b) => Number(a.accepted < b.accepted) - Number(a.accepted > b.accepted),
  );
}

function interruptedError(cause: unknown): CoterieError {
  return new CoterieError("NO_QUORUM", "a voter stopped answering during the recovery", {
    hint: "nothing was changed; run the command again",
    cause: toCoterieError(cause),
  });
}

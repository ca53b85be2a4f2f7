/**
 * Where members find the councils: namespace `councils` of the replicated state, one multi-value register for each name. Which voters a
 * council has is decided by the council itself, in a register of its own.
 */
import { Check } from "typebox/schema";
import { type Static, Type } from "typebox";
import { bytesKey, decodeUtf8, encodeUtf8 } from "../../../core/codec.ts";
import { publicKeyOf, featureNamespaces } from "../../../core/ids.ts";
import { encodeValue, parseJson, type Value } from "../../../core/value.ts";
import {
  getMultiValue,
  multiValueKeyRef,
  multiValuesWrite,
  readMultiValue,
} from "../../../crdt/multi-value.ts";
import type { State } from "../../../state/state.ts";
import { listKeys } from "../../../state/storage/list-keys.ts";
import { ranks } from "../../../trust/statement.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { isFeatureEntry } from "../../../core/feature-entries.ts";
import { councilLimits } from "./limits.ts";
import { VoterSet } from "./voters.ts";

const Id = Type.String({ pattern: "^[0-9a-f]{32}$" });

const CouncilRecord = Type.Object({
  id: Id,
  voters: VoterSet,
  /** The earlier councils of this name, which must decide nothing more. */
  replaces: Type.Optional(Type.Array(Id)),
});
export type CouncilRecord = Static<typeof CouncilRecord>;

export type Directory = {
  names(): string[];
  /** The records of admins and owners, also former ones. There are several if they were written at the same time. */
  read(name: string): CouncilRecord[];
  write(name: string, record: CouncilRecord): Promise<unknown>;
};

export const directoryNamespace = featureNamespaces.councils;

export function directoryInState({
  admission,
  node,
  state,
}: Pick<FeatureContext, "admission" | "node" | "state">): Directory {
  const namespace = directoryNamespace;
  return {
    names: () => councilNames(state),
    read: (name) =>
      (getMultiValue(state, namespace, name)?.values ?? []).flatMap(({ author, value }) => {
        const { rank = ranks.member } = admission.roster.proofOf(publicKeyOf(author)) ?? {};
        return (rank >= ranks.admin ? parseRecord(value.bytes) : undefined) ?? [];
      }),
    write(name, record) {
      const value = { kind: "json", bytes: encodeUtf8(JSON.stringify(record)) } as const;
      const values = [value, ...usersValues(state, name)];
      return node.write(namespace, multiValuesWrite(state, namespace, name, values));
    },
  };
}

/** The keys of users do not count towards the limit, or they could hide a council. */
export function councilNames(state: State): string[] {
  const options = {
    prefix: "",
    limit: councilLimits.listed,
    keysMax: Infinity,
    bytesMax: Infinity,
  };
  return listKeys(state, multiValueKeyRef(directoryNamespace, ""), options, (key, live) => {
    const { values = [] } = readMultiValue(key, live) ?? {};
    return values.some((part) => isFeatureEntry(directoryNamespace, key, part)) ? key : undefined;
  }).items;
}

/** What users have stored under the name of a council. Each value counts once, since several admins may have carried it over. */
function usersValues(state: State, name: string): Value[] {
  const { values = [] } = getMultiValue(state, directoryNamespace, name) ?? {};
  const others = values.filter((part) => !isFeatureEntry(directoryNamespace, name, part));
  return [...new Map(others.map(({ value }) => [bytesKey(encodeValue(value)), value])).values()];
}

/** Returns the latest record of each council that was not replaced. */
export function currentRecords(records: readonly CouncilRecord[]): CouncilRecord[] {
  const replaced = new Set(records.flatMap(({ replaces = [] }) => replaces));
  const byEpoch = records.toSorted((a, b) => a.voters.epoch - b.voters.epoch);
  const latest = new Map(byEpoch.map((record) => [record.id, record]));
  return [...latest.values()].filter(({ id }) => !replaced.has(id));
}

function parseRecord(bytes: Uint8Array): CouncilRecord | undefined {
  try {
    const value = parseJson(decodeUtf8(bytes));
    return Check(CouncilRecord, value) ? value : undefined;
  } catch {
    return undefined; // written by something else, such as `coterie kv`
  }
}

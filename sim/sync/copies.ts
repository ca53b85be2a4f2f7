/** The workload of `--copies`: writes that wait for copies, while their keys are overwritten. */
import { writtenScopeData } from "../../src/durability/scope-data.ts";
import { scopeNamespace } from "../../src/scopes/genesis.ts";
import { keyRefOf } from "../../src/state/storage/tables.ts";
import type { Operation } from "../plan.ts";
import { subjectName } from "../machine/recorded-state.ts";
import type { SimNode } from "../machine/sim-node.ts";
import { requestsOf } from "../workload.ts";
import { type Holdings, holdingsOf, publicState } from "./holdings.ts";

export type KeyWrite = Pick<Operation, "kind" | "key" | "value"> & {
  /** The id of a scope. A machine that cannot write to it uses the public state. */
  readonly scope: string;
  readonly copies: number;
  readonly timeoutMs: number;
};

export const keyWrites = ["put", "put", "large", "delete", "multi", "multi delete"] as const;

/** Resolves with the entries that must survive the machine, if the copies were confirmed. */
export async function writeWithCopies(
  machine: SimNode,
  { scope, copies, timeoutMs, ...operation }: KeyWrite,
): Promise<Holdings | undefined> {
  const { process, index } = machine;
  if (process === undefined) return undefined;
  const { durability, publicData, scopes } = process.node;
  const held = scopes.held().find(({ id, access }) => id === scope && access === "write");
  const data = held === undefined ? publicData : writtenScopeData(scopes, held, process.clock);
  const namespace = held === undefined ? "default" : scopeNamespace;
  const { node, state } = held?.serve() ?? process;
  const requests = requestsOf({ ...operation, atMs: 0, node: index }, state, () => undefined);
  const writes = requests.flatMap((request) => request.writes);
  await node.write(namespace, writes);

  const keys = writes.map((write) => keyRefOf(namespace, write));
  const names = new Set(keys.map(subjectName));
  const place = held?.id ?? publicState;
  const stored = holdingsOf(machine, "all").get(place) ?? [];
  const written = stored.filter(({ subject }) => names.has(subjectName(subject)));
  const { signal } = new AbortController();
  const result = await durability.awaitCopies({ data, keys, copies, timeoutMs, signal });
  machine.note(`copies of ${data.name}: ${JSON.stringify(result)}`);
  return result.outcome === "copied" ? new Map([[place, written]]) : undefined;
}

/** The workload of `--copies`: writes that wait for copies, while their keys are overwritten. */
import { writeWithCopies } from "../../src/durability/copied-write.ts";
import { writtenScopeData } from "../../src/durability/scope-data.ts";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import { keyRefOf } from "../../src/state/storage/tables.ts";
import type { Operation } from "../plan.ts";
import { entriesOf, subjectName, type Written } from "../machine/recorded-state.ts";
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
export async function writeKey(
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
  const names = new Set(writes.map((write) => subjectName(keyRefOf(namespace, write))));
  const isWanted = ({ subject }: Written): boolean => names.has(subjectName(subject));
  const place = held?.id ?? publicState;
  const entries: Written[] = [];
  const write: typeof node.write = (_namespace, _writes, signal, options) =>
    node.write(namespace, writes, signal, {
      ...options,
      onSigned: (bundle, departure) => {
        if (departure === "now") entries.push(...entriesOf(bundle).filter(isWanted));
        return options!.onSigned!(bundle, departure);
      },
    });
  const { signal } = new AbortController();
  const { written, copied } = writeWithCopies(
    { clock: process.clock, node: { write }, durability },
    { data, namespace, writes, copies, timeoutMs, signal },
  );
  await written;
  // A wait that began before the flush does not cover what has replaced the write since.
  if (entries.length === 0)
    entries.push(...(holdingsOf(machine, "all").get(place) ?? []).filter(isWanted));
  const result = await copied;
  machine.note(`copies of ${data.name}: ${JSON.stringify(result)}`);
  return result.outcome === "copied" ? new Map([[place, entries]]) : undefined;
}

/** With `--private`, the laptops keep their data in a private namespace. This is what their users do to keep it usable. */
import { scopeNamespace } from "../../src/scopes/genesis.ts";
import type { HeldScope } from "../../src/scopes/held-scope.ts";
import { rulePrefix } from "../../src/scopes/policy.ts";
import type { State } from "../../src/state/state.ts";
import { isDeferred, type Write } from "../../src/state/write.ts";
import type { SimNode } from "../sim-node.ts";
import type { Laptop } from "./laptop.ts";

export const heldBy = ({ process }: SimNode): HeldScope | undefined =>
  process?.node.scopes.held()[0];

export class PrivateNamespace {
  readonly #settings;
  readonly #count: (event: string, times?: number) => void;
  #id = "";

  constructor(quotaBytes: number, count: (event: string, times?: number) => void) {
    this.#count = count;
    this.#settings = [
      { name: `${rulePrefix}all`, fields: { access: "write" } },
      { name: "quota", fields: { bytes: quotaBytes } },
    ];
  }

  async create(owner: Laptop): Promise<void> {
    this.#id = (await owner.node.process!.node.scopes.create("pay", this.#settings)).id;
    this.watch(owner);
  }

  /** Joins once the laptop knows the namespace, and again if a restore has lost its copy. */
  async join(laptop: Laptop): Promise<void> {
    const { scopes } = laptop.node.process!.node;
    const policy = scopes.policies.get(this.#id);
    if (heldBy(laptop.node) !== undefined || policy?.accessOf(scopes.self) !== "write") return;
    const joined = scopes.join(policy);
    this.watch(laptop);
    await joined;
  }

  /** The owner sets what a repair has lost, and declares its copy complete if no other is. */
  async mend({ node }: Laptop): Promise<void> {
    const { policies } = node.process!.node.scopes;
    const [held, policy] = [heldBy(node), policies.get(this.#id)];
    if (held === undefined || policy === undefined) return;
    const writes = this.#settings.filter(({ name }) => !policy.inForce.has(name));
    const isOtherSource = (peer: string): boolean =>
      peer !== node.peer && policy.isReadyWriter(peer);
    const isStranded = !held.current.isReady && !policy.holders().some(isOtherSource);
    const recovery = {
      name: "recovery",
      fields: { peer: node.peer, store: held.current.storeText },
    };
    if (isStranded) this.#count("recovered");
    const all = [...writes, ...(isStranded ? [recovery] : [])];
    await policies.write(all.map((write) => ({ ...write, scope: this.#id })));
  }

  /** Call this at each start. */
  watch({ node, oracle }: Laptop): void {
    const copy = heldBy(node)?.current;
    if (copy === undefined) return;
    const { state } = copy;
    copy.onChange((keys) => oracle.onChange(state, keys));
    oracle.watch(state);
    const write = state.write.bind(state);
    state.write = (batches, ...rest): ReturnType<State["write"]> => {
      this.#count(
        "deletions signed again",
        batches.flatMap(({ entries }) => entries).filter(isRepeat).length,
      );
      return write(batches, ...rest);
    };
  }

  /** Resolves with false if the copy takes no writes now. */
  async write({ node }: Laptop, writes: readonly Write[]): Promise<boolean> {
    const held = heldBy(node);
    if (held?.access !== "write" || !held.current.isReady) return false;
    await held.serve().node.write(scopeNamespace, writes);
    return true;
  }
}

/** Of the writes that only remove, those of users are to records. */
function isRepeat(write: Write): boolean {
  return isDeferred(write) && write.onlyRemoves === true && write.type !== "record";
}

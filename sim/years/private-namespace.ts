/** With `--private`, the laptops keep their data in a private namespace. This is what their users do to keep it usable. */
import { authorBytes, peerIdOf } from "../../src/core/ids.ts";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import type { HeldScope } from "../../src/private-namespaces/held-scope.ts";
import type { PolicyWrite } from "../../src/private-namespaces/policies.ts";
import { type Access, rulePrefix } from "../../src/private-namespaces/policy.ts";
import type { ScopeCopy } from "../../src/private-namespaces/scope-copy.ts";
import { isDeferred, type Write } from "../../src/state/write.ts";
import type { Written } from "../machine/recorded-state.ts";
import type { SimNode } from "../machine/sim-node.ts";
import type { Laptop } from "./laptop.ts";
import type { Story } from "./story.ts";

export const heldBy = ({ process }: SimNode): HeldScope | undefined =>
  process?.node.scopes.held()[0];

export class PrivateNamespace {
  readonly #settings;
  readonly #count: (event: string, times?: number) => void;
  readonly #watched = new WeakSet<ScopeCopy>();
  /** The laptops that have been allowed to write at any time. */
  readonly #everWriters = new Set<Laptop>();
  #id = "";

  constructor(
    { quotaBytes, readers }: Story,
    laptops: readonly Laptop[],
    count: (event: string, times?: number) => void,
  ) {
    this.#count = count;
    this.#settings = [
      { name: `${rulePrefix}all`, fields: { access: "write" } },
      { name: "quota", fields: { bytes: quotaBytes } },
      ...readers.map((reader) => ruleFor(laptops[reader]!, "read")),
    ];
  }

  /** Does nothing if the owner has lost the namespace in a mishap. */
  async setAccess({ node }: Laptop, subject: Laptop, access: Access): Promise<void> {
    const { policies } = node.process!.node.scopes;
    const policy = policies.get(this.#id);
    if (policy === undefined || policy.accessOf(subject.node.peer) === access) return;
    this.#count(`access set to ${access}`);
    await policies.write([{ ...ruleFor(subject, access), scope: this.#id }]);
  }

  /** True for a reader that may have no signed deletion which a writer would accept (docs/reference/exact-guarantees.md). */
  cannotProve(laptop: Laptop, deletions: readonly Written[]): boolean {
    const held = heldBy(laptop.node)!;
    if (held.access === "write") return false;
    const authors = deletions.map(({ writer }) => peerIdOf(writer.subarray(0, authorBytes)));
    return this.#everWriters.has(laptop) || authors.some((peer) => !held.sync.mayWrite(peer));
  }

  async create(owner: Laptop): Promise<void> {
    this.#id = (await owner.node.process!.node.scopes.create("pay", this.#settings)).id;
    this.watch(owner);
  }

  /** Joins once the laptop knows the namespace, and again if a restore has lost its copy. */
  async join(laptop: Laptop): Promise<void> {
    const { scopes } = laptop.node.process!.node;
    const policy = scopes.policies.get(this.#id);
    const held = heldBy(laptop.node);
    // A reader can refill only while it has room for another store.
    for (const generation of held?.setAside ?? []) await held!.purgeSetAside(generation);
    if (held !== undefined || policy === undefined || policy.accessOf(scopes.self) === "none")
      return;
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

  /** Call this at each start, and before each check, since a reader may have refilled its copy in a new store. */
  watch(laptop: Laptop): void {
    const { node, oracle } = laptop;
    const copy = heldBy(node)?.current;
    if (heldBy(node)?.access === "write") this.#everWriters.add(laptop);
    if (copy === undefined || this.#watched.has(copy)) return;
    this.#watched.add(copy);
    if (copy.generation !== laptop.watchedGeneration) {
      laptop.watchedGeneration = copy.generation;
      oracle.replaceDisk({ heard: oracle.past.heard, deletions: new Map() });
      this.#count("refilled");
    }
    const { state } = copy;
    copy.onChange((keys) => oracle.onChange(state, keys));
    oracle.watch(state);
    const write = state.author.write.bind(state.author);
    state.author.write = (batches, ...rest): ReturnType<typeof write> => {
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

function ruleFor({ node }: Laptop, access: Access): Omit<PolicyWrite, "scope"> {
  return { name: `${rulePrefix}${node.peer}`, fields: { access } };
}

/** Of the writes that only remove, those of users are to records. */
function isRepeat(write: Write): boolean {
  return isDeferred(write) && write.onlyRemoves === true && write.type !== "record";
}

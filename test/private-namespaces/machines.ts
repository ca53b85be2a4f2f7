/** Whole nodes with a week of history, in virtual time. Unlike the holders of fixture.ts, they have a public state and can restart. */
import { expect, test } from "vitest";
import { Prng } from "../../sim/engine/prng.ts";
import { SimNode } from "../../sim/machine/sim-node.ts";
import { foundingGrant, nodeIdentity } from "../../sim/trust.ts";
import { type RunFacts, World } from "../../sim/world.ts";
import { limits } from "../../src/core/limits.ts";
import { type ScopeId, scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import type { PolicyWrite } from "../../src/private-namespaces/policies.ts";
import { rulePrefix } from "../../src/private-namespaces/policy.ts";
import { removalWrites } from "../../src/private-namespaces/removal.ts";
import type { Scopes } from "../../src/private-namespaces/scopes.ts";
import { register } from "../../harness/state.ts";

export const dayMs = 86_400_000;

export const scopesOf = ({ process }: SimNode): Scopes => process!.node.scopes;

/** Defines a test, which also fails if a node throws or violates an invariant. */
export function scenario(name: string, script: (world: Machines) => Promise<void>): void {
  test(name, async () => expect((await new Machines(script).run()).violations).toEqual([]));
}

export class Machines extends World<RunFacts> {
  readonly #nodes: SimNode[] = [];
  readonly #internet = { wires: this.wires, listening: new Map() };
  readonly #script: (world: Machines) => Promise<void>;

  constructor(script: (world: Machines) => Promise<void>) {
    super(1, undefined);
    this.#script = script;
  }

  protected async play(): Promise<RunFacts> {
    await this.#script(this);
    for (const node of this.#nodes) node.crash("kill");
    return this.finish();
  }

  /** Starts a node that meets the earlier ones. Node 0 is an owner, 2 an admin, and later ones are members. */
  add = async (index: number): Promise<SimNode> => {
    const node = new SimNode({
      index,
      identity: nodeIdentity(index),
      internet: this.#internet,
      prng: new Prng(index),
      connectionsWanted: 8,
      disk: { flushesEarly: false },
      recorder: this.model,
      version: "0.10.0",
      banned: () => expect.fail("a node was banned"),
      gracePeriodMs: () => limits.gracePeriodMs,
      historyLimits: { ageMs: 7 * dayMs, bytes: 2 ** 20 },
    });
    node.peers = this.#nodes.map(({ peer }) => peer);
    for (const other of this.#nodes) other.peers = [...other.peers, node.peer];
    this.#nodes.push(node);
    node.start();
    const { admission } = this.#nodes[0]!.process!;
    admission.roster.add([foundingGrant(index)]);
    await this.done(admission.publish([foundingGrant(index)]));
    await this.wait();
    return node;
  };

  wait = (ms = 3_000): Promise<void> => this.time.runUntil(this.time.nowMs + ms);

  /** Lets time pass until the work has ended. */
  done = async <Result>(work: Promise<Result>): Promise<Result> => {
    let hasEnded = false;
    const end = (): boolean => (hasEnded = true);
    work.then(end, end);
    await this.time.runUntil(this.time.nowMs + 60_000, () => hasEnded);
    expect(hasEnded, "the work ends").toBe(true);
    return work;
  };

  /** `meanwhile` runs while the node is down. */
  restart = async (node: SimNode, meanwhile?: () => unknown): Promise<void> => {
    await this.done(node.stop());
    await meanwhile?.();
    node.start();
    await this.wait();
  };

  /** Creates a namespace with one value, to which all members may write. */
  create = async (node: SimNode, name: string, ...settings: Omit<PolicyWrite, "scope">[]) => {
    const scopes = scopesOf(node);
    const all = { name: `${rulePrefix}all`, fields: { access: "write" } };
    const { id } = await this.done(scopes.create(name, [all, ...settings]));
    await this.wait();
    const copy = scopes.get(id)!.serve();
    await this.done(copy.node.write(scopeNamespace, [register("key", name)]));
    return id;
  };

  write = async (node: SimNode, writes: PolicyWrite[]): Promise<void> => {
    await this.done(scopesOf(node).policies.write(writes));
    await this.wait();
  };

  remove = (node: SimNode, id: ScopeId): Promise<void> => {
    const scopes = scopesOf(node);
    const policy = scopes.policies.get(id)!;
    return this.write(node, removalWrites(policy, [node.peer], scopes.get(id)?.current, 0));
  };
}

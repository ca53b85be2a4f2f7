/** Lasting changes to a sharded namespace whose copies are in place. After each, they have to get into place again. */
import { publicKeyOf } from "../../src/core/ids.ts";
import { answersHere } from "../../src/features/framework/namespace-resolver.ts";
import { scopeLimits } from "../../src/private-namespaces/limits.ts";
import { type Access, rulePrefix } from "../../src/private-namespaces/policy.ts";
import type { Scopes } from "../../src/private-namespaces/scopes.ts";
import { signRemoval } from "../../src/trust/statement.ts";
import { nowMs, root } from "../../harness/trust.ts";
import type { Prng } from "../engine/prng.ts";
import type { SimNode } from "../machine/sim-node.ts";
import { foundingGrant } from "../trust.ts";

type Group = {
  readonly id: string;
  /** All are running. The first is the creator, and the first two are owners. */
  readonly nodes: readonly SimNode[];
  readonly prng: Prng;
  readonly pass: (forMs: number) => Promise<void>;
  /** Waits until the copies are in place. */
  readonly settle: () => Promise<unknown>;
  readonly violation: (text: string) => void;
};

const scopesOf = (node: SimNode): Scopes => node.process!.node.scopes;

function allowAll(manager: SimNode, scope: string, access: Access): void {
  void scopesOf(manager).policies.write([{ scope, name: `${rulePrefix}all`, fields: { access } }]);
}

function setCopies(manager: SimNode, scope: string, count: number, replaceAfterMs: number): void {
  const fields = { count, replaceAfterMs };
  void scopesOf(manager).policies.write([{ scope, name: "copies", fields }]);
}

/** All but the creator lose write access for a while, perhaps in the middle of a move. */
async function changeAccess({ id, nodes, prng, pass, violation }: Group): Promise<void> {
  const access = prng.pick(["read", "read", "none"] as const);
  setCopies(nodes[0]!, id, 1 + prng.below(3), 2_000);
  await pass(prng.between(0, 3_000));
  allowAll(nodes[0]!, id, access);
  const answers = (node: SimNode): boolean =>
    answersHere(node.process!, scopesOf(node).policies.get(id)!, "read");
  await pass(3_000);
  if (access === "read" && !nodes.some(answers)) violation("no holder answers reads");
  allowAll(nodes[0]!, id, "write");
}

/** The member that is next in line goes away for good, and then another copy is needed. */
async function stayAbsent({ id, nodes }: Group): Promise<void> {
  const { rankedWriters, sharding } = scopesOf(nodes[0]!).policies.get(id)!;
  const absent = nodes.find(({ peer }) => peer === rankedWriters[sharding!.copies])!;
  absent.crash("kill");
  const count = Math.min(sharding!.copies + 1, nodes.length - 1);
  setCopies(nodes[absent.index === 0 ? 1 : 0]!, id, count, scopeLimits.replaceAfterMs);
}

/** As `members remove --void` does, except that the other members need no readmission. */
async function voidCreator({ id, nodes, pass, settle }: Group): Promise<void> {
  const [creator, owner] = [nodes[0]!, nodes[1]!];
  setCopies(creator, id, 2, 2_000); // so that it does not take the only copy along
  await settle();
  creator.crash("kill");
  const keeps = nodes.slice(2).map(({ index }) => foundingGrant(index).hash);
  const subject = publicKeyOf(creator.peer);
  const removal = signRemoval(root, { subject, signedAtMs: nowMs + 1, keeps });
  void scopesOf(owner)
    .adoptFrom(creator.peer, "settings")
    .then(() => owner.process!.admission.publish([removal]));
  await pass(3_000);
  allowAll(owner, id, "write");
}

export const lifeEvents = [changeAccess, stayAbsent, voidCreator] as const;

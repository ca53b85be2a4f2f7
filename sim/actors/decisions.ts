/** Owners and admins remove, promote, tag and readmit nodes, as the control API does it. */
import { toCoterieError } from "../../src/core/errors.ts";
import {
  promoteMember,
  readmitMember,
  removeMember,
  tagMember,
} from "../../src/features/network/members/ranks.ts";
import { outsiders } from "../checks/agreement.ts";
import type { Model } from "../checks/model.ts";
import type { Decision } from "../plan.ts";
import type { SimNode } from "../machine/sim-node.ts";
import { refusals } from "../workload.ts";

/** For what the node may not do, and for what changes nothing. */
const expectedErrors: ReadonlySet<string> = new Set([
  "REFUSED",
  "CONFLICT",
  "NOT_FOUND",
  ...refusals,
]);

export async function decide(
  nodes: readonly SimNode[],
  { node: index, kind, subject }: Decision,
  model: Model,
): Promise<void> {
  const node = nodes[index];
  const process = node?.process;
  const member = nodes[subject]?.peer;
  if (node === undefined || process === undefined || member === undefined) return;
  const { admission, clock, state } = process;
  const { members } = process.node;
  const context = { admission, clock, identity: node.identity, members, node: process.node, state };
  node.note(`decides: ${kind} n${subject}`);
  try {
    if (kind === "remove") await removeMember(context, { member });
    else if (kind === "void") await removeMember(context, { member, void: true });
    else if (kind === "readmit") await readmitMember(context, { member });
    else if (kind === "promote") await promoteMember(context, member);
    else await tagMember(context, { member, tags: [`role=n${index}`] });
  } catch (error) {
    const { code, message } = toCoterieError(error);
    node.note(`was refused: ${code}`);
    if (!expectedErrors.has(code)) model.violation(`${kind} failed: ${message}`);
  }
}

/** Members whose grants became void are still shown, so that somebody readmits them. */
export function checkListed(nodes: readonly SimNode[], model: Model): void {
  const owner = nodes.find(({ process }) => process !== undefined);
  const { admission, node } = owner?.process ?? {};
  if (owner === undefined || admission === undefined || node === undefined) return;
  const listed = new Set(node.members.list(owner.wallMs()).map(({ peer }) => peer));
  for (const { name, peer } of outsiders(nodes)) {
    const isWaiting = admission.roster.standingOf(peer)?.kind === "waiting";
    const hasMetadata = node.members.metadata(peer) !== undefined;
    if (isWaiting && hasMetadata && !listed.has(peer)) {
      model.violation(`${name} lost its grant and is not listed`);
    }
  }
}

import { stateHash } from "../../src/state/storage/fingerprints.ts";
import type { Process, SimNode } from "../machine/sim-node.ts";
import { owners } from "../trust.ts";

function ownerOf(nodes: readonly SimNode[]): Process | undefined {
  return nodes.slice(0, owners).find(({ process }) => process !== undefined)?.process;
}

/** Nodes that are no members any more, as an owner sees it. */
export function outsiders(nodes: readonly SimNode[]): ReadonlySet<SimNode> {
  const { admission } = ownerOf(nodes) ?? {};
  const isOut = ({ peer }: SimNode): boolean => {
    const standing = admission?.roster.standingOf(peer);
    const hasLeft = standing !== undefined && standing.kind !== "member";
    return hasLeft || admission?.waiting.has(peer) === true;
  };
  return new Set(nodes.filter(isOut));
}

function hasRemovals({ process }: SimNode): boolean {
  return [...(process?.admission.roster.statements ?? [])].some(({ kind }) => kind === "removal");
}

/** Empty when all are up that should be, have equal digests, and know who is a member, who is alive and who is not. */
export function disagreement(all: readonly SimNode[], held: ReadonlySet<SimNode>): string {
  // without an owner, those who were removed cannot be told from those who removed them
  if (ownerOf(all) === undefined && all.some(hasRemovals)) return "";
  const outside = outsiders(all);
  const nodes = all.filter((node) => !outside.has(node));
  for (const node of nodes) {
    const isUp = node.process !== undefined;
    if (isUp === held.has(node)) return `${node.name} is ${isUp ? "up" : "down"}`;
  }
  const up = nodes.flatMap(({ name, process }) => (process ? [{ name, process }] : []));
  const digests = up.map(({ process }) => stateHash(process.state).digest.slice(0, 8));
  if (new Set(digests).size > 1) return `digests ${digests.join(" ")}`;
  for (const { name, process } of up) {
    const { roster } = process.admission;
    for (const node of outside) {
      if (roster.isMember(node.peer)) return `${name} takes ${node.name} for a member`;
      if (process.net.isUp(node.peer)) return `${name} is connected to ${node.name}`;
    }
    const members = process.node.members.list(process.clock.wallMs());
    for (const node of nodes) {
      const status = members.find(({ peer }) => peer === node.peer)?.status ?? "unknown";
      const isRight = held.has(node)
        ? ["failed", "offline", "unknown"].includes(status)
        : status === "alive";
      if (!isRight) return `${name} says ${node.name} is ${status}`;
    }
  }
  return "";
}

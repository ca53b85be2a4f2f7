/** Compares the running nodes with the roaming oracle. Each function returns the first thing that is wrong. */
import { pathKindOf } from "../../src/net/connections/connections.ts";
import { isSmall } from "../../src/net/neighbours/selection.ts";
import type { PeerStream } from "../../src/net/swarm.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import { connectedTo, type Expectation } from "../../harness/roaming/oracle.ts";
import type { Pair } from "../../harness/roaming/world.ts";
import type { Machine } from "./machine.ts";
import type { SwarmConnection } from "./swarm-connection.ts";

type Check = (from: Machine, to: Machine) => string | undefined;

/** Eight are usual. A member that alone can be reached from outside gets more. */
const meanLinksMax = 11;

const isRelaying = ({ protocol }: PeerStream): boolean => protocol.startsWith("/coterie/relay");

/** Members must have the paths that the oracle requires, list each other as alive, and have the same state. */
export function unmetExpectation(
  all: readonly Machine[],
  expected: Expectation,
): string | undefined {
  const paths = isSmall(all.length)
    ? (forPairs(all, expected.working, withoutPath) ??
      forPairs(all, expected.direct, (...pair) => worsePath(...pair, ["tcp", "web", "udp"])) ??
      forPairs(all, expected.overTcp, (...pair) => worsePath(...pair, ["tcp"])))
    : forPairs(all, expected.working, deadPath);
  return paths ?? forPairs(all, expected.working, notAlive) ?? unequalStates(all, expected);
}

/** Once nothing happens any more, a large group is no full mesh, and a pair keeps a second connection only to relay, or if both are as good and in use. */
export function surplusConnections(
  all: readonly Machine[],
  { working }: Expectation,
): string | undefined {
  const links = all.reduce((sum, { net }) => sum + (net?.connected().length ?? 0), 0);
  if (links > meanLinksMax * all.length)
    return `surplus: ${links} links among ${all.length} members`;
  return forPairs(all, working, (from, to) => {
    const open = from.net!.swarm.connections(to.node.peer);
    const [best, ...others] = open.filter(({ streams }) => !streams.some(isRelaying));
    const isSurplus = (other: SwarmConnection): boolean =>
      pathKindOf(other) !== pathKindOf(best!) ||
      [other, best!].some((it) => it.streams.length === 0);
    return others.some(isSurplus) ? "surplus: a second connection" : undefined;
  });
}

export function falseFailure(
  all: readonly Machine[],
  { working }: Expectation,
): string | undefined {
  return forPairs(all, working, (from, to) =>
    from.node.process!.node.members.isDown(to.node.peer) ? "false failure" : undefined,
  );
}

function forPairs(
  all: readonly Machine[],
  pairs: readonly Pair[],
  check: Check,
): string | undefined {
  for (const { a, b } of pairs) {
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      const problem = check(all[from]!, all[to]!);
      if (problem !== undefined) return `${problem}, from n${from} to n${to}`;
    }
  }
  return undefined;
}

function pathOf({ net }: Machine, to: Machine): SwarmConnection | undefined {
  return net!.overlay.peers.connections(to.node.peer)[0];
}

function withoutPath(from: Machine, to: Machine): string | undefined {
  return pathOf(from, to) === undefined ? "no path" : deadPath(from, to);
}

/** In a large group most pairs need no path, but it has not recovered while a member relies on a dead one. */
function deadPath(from: Machine, to: Machine): string | undefined {
  const path = pathOf(from, to);
  if (path === undefined || (path.link.passes() && path.other.end.isOpen)) return undefined;
  return "dead path";
}

function worsePath(from: Machine, to: Machine, wanted: readonly string[]): string | undefined {
  const kind = pathKindOf(pathOf(from, to)!);
  return wanted.includes(kind) ? undefined : `worse path: ${kind}`;
}

function notAlive(from: Machine, to: Machine): string | undefined {
  const { clock, node } = from.node.process!;
  const listed = node.members.list(clock.wallMs()).find(({ peer }) => peer === to.node.peer);
  return listed?.status === "alive" ? undefined : `not alive: ${listed?.status ?? "unknown"}`;
}

/** The oracle takes it that addresses spread along any chain of direct paths. */
function unequalStates(all: readonly Machine[], { direct }: Expectation): string | undefined {
  const digests = all.map(({ node }) => node.process && stateHash(node.process.state).digest);
  for (const member of all.keys()) {
    const other = connectedTo(direct, member)
      .values()
      .find((each) => digests[each] !== digests[member]);
    if (other !== undefined) return `unequal: n${member} and n${other}`;
  }
  return undefined;
}

/** Aims a step's fault at the node that the user's command names as the leader. */
import { setTimeout as sleep } from "node:timers/promises";
import { leaderWord } from "../../lab/faults/fault-generator.ts";
import { programCommand } from "../../lab/processes/program.ts";
import { type CommandPlace, runCommand } from "../../lab/processes/run-command.ts";

/** How long a step waits for an election. */
export const leaderWaitMs = 60_000;
const askMsMax = 10_000;
const askEveryMs = 500;
const shownCharsMax = 300;

const leaderPattern = new RegExp(`\\b${leaderWord}\\b`, "g");

export function namesLeader(words: readonly string[]): boolean {
  return words.some((word) => word.search(leaderPattern) !== -1);
}

export function withLeader(words: readonly string[], node: number): string[] {
  return words.map((word) => word.replaceAll(leaderPattern, String(node)));
}

/**
 * The node that the first word of `printed` names: `1`, `node-1`, `n1`, or its address or host name, with or without a port. `peers` has
 * the `HOST:PORT` of each node. Undefined if the word fits no node, or several.
 */
export function parseLeader(printed: string, peers: readonly string[]): number | undefined {
  const [word = ""] = printed.replaceAll(/["']/g, "").trim().split(/\s+/);
  if (peers.includes(word)) return peers.indexOf(word);
  const host = word.replace(/:\d+$/, "");
  const fitting = [...peers.keys()].filter((node) =>
    [`${node}`, `node-${node}`, `n${node}`, peers[node]!.replace(/:\d+$/, "")].includes(host),
  );
  return fitting.length === 1 ? fitting[0] : undefined;
}

/** Asks until the command names a node. Resolves with the reason if it has not after `waitMs`. */
export async function findLeader(
  command: string,
  place: Pick<CommandPlace, "dir" | "env" | "signal">,
  waitMs = leaderWaitMs,
): Promise<number | string> {
  const { env } = programCommand(place.dir, undefined, command, place.env);
  const peers = (env["COTERIE_PEERS"] ?? "").split(",");
  const endsAt = performance.now() + waitMs;
  for (;;) {
    const { code, stdout, stderr } = await runCommand(command, { ...place, timeoutMs: askMsMax });
    const leader = code === 0 ? parseLeader(stdout, peers) : undefined;
    if (leader !== undefined) return leader;
    // The shell has these codes for a command that it cannot run.
    if (code === 126 || code === 127 || performance.now() >= endsAt) {
      const said = JSON.stringify(`${stdout}${stderr}`.trim().slice(-shownCharsMax));
      const end = code === null ? "timed out" : `exited with ${code}`;
      return `the leader is unknown: its command ${end}, and printed ${said}; it should print a node's number, name or address`;
    }
    await sleep(askEveryMs, undefined, { signal: place.signal });
  }
}

import { execFileSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setClockOfTest } from "../support/clock-of-test.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { fixtureOf, lastRelease } from "../../harness/releases/build.ts";
import { hasModes } from "../../src/host/platform/files/private-files.ts";

export const lastSurface = (): string[] =>
  readFileSync(fixtureOf(lastRelease, "surface.txt"), "utf8").trimEnd().split("\n");

/** Sets the test's clock to an hour after data was recorded, since history, deletions and members' absences age. */
export const resumeAfter = (recordedMs: number): void => setClockOfTest(recordedMs + 3_600_000);

/** When members of an unpacked network last connected, which is minutes at most before they stopped. */
function lastContactMsIn(folder: string): number {
  const times = globSync("*/addresses.json", { cwd: folder })
    .flatMap((file) => JSON.parse(readFileSync(join(folder, file), "utf8")).peers)
    .flatMap(({ addresses }) => addresses)
    .flatMap(({ lastSuccessAt }) => lastSuccessAt ?? []);
  if (times.length === 0) throw new Error(`no address book in ${folder} says when it was recorded`);
  return Math.max(...times);
}

/** Returns a copy for this test. For a network, it also sets the test's clock back to when that was recorded. */
export function unpack(release: string, name: "network" | "types"): string {
  const cwd = temporaryFolder();
  execFileSync("tar", ["-xzf", fixtureOf(release, `${name}.tar.gz`)], { cwd });
  if (hasModes) execFileSync("chmod", ["-R", "go=", name], { cwd });
  if (name === "network") resumeAfter(lastContactMsIn(join(cwd, name)));
  return join(cwd, name);
}

/** What the release read on each member of an unpacked network. */
export const expectedIn = (folder: string, file = "expected.json") =>
  JSON.parse(readFileSync(join(folder, file), "utf8"));

/** What `readNode` must find on each member, in today's names. */
export function expectedNodes(folder: string) {
  return expectedIn(folder).map(({ namespace, settings, ...rest }: any) => {
    const {
      profile,
      tags,
      "network.meetingPort": port,
      "gossip.coalesceMs": _,
      ...kept
    } = settings;
    const { entries: _entries, digest: _digest, ...counts } = namespace;
    const renamed = {
      ...(tags && { labels: tags }),
      ...(port === false && { "network.rendezvousPort": port }),
      ...(profile && { "network.connectionsWanted": 50, "network.connectionsMax": 500 }),
    };
    return { ...rest, namespace: counts, settings: { ...renamed, ...kept } };
  });
}

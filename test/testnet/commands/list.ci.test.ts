import { readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { silent } from "../../../src/cli/context.ts";
import { processIo } from "../../../src/cli/output.ts";
import { identify } from "../../../src/host/process/process-tree.ts";
import type { ListedTestnet } from "../../../testnet/commands/list.ts";
import { registerTestnet } from "../../../testnet/lab/record/registry.ts";
import { changeNodes, changeRecord, recordPath } from "../../../testnet/lab/record/testnet.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { runMain } from "../run-command.ts";
import { stoppedTestnet } from "../stopped-testnet.ts";

beforeEach(() => void vi.stubEnv("XDG_STATE_HOME", temporaryFolder()));
afterEach(() => void vi.unstubAllEnvs());

const registry = (): string => join(process.env["XDG_STATE_HOME"]!, "coterie-testnets");

async function registered(): Promise<string> {
  const dir = stoppedTestnet();
  await registerTestnet(silent({ io: processIo() }), dir);
  return dir;
}

async function states(here = temporaryFolder(), ...flags: string[]): Promise<object> {
  const { out } = await runMain(["ls", "--json", "--dir", here, ...flags]);
  const { testnets } = JSON.parse(out) as { testnets: ListedTestnet[] };
  return Object.fromEntries(testnets.map(({ dir, state }) => [dir, state]));
}

/** After a reboot, another process may have the recorded id. */
const beforeReboot = { pid: process.pid, startedAt: "1" };

test.each<[string, (dir: string) => unknown]>([
  ["running", (dir) => changeNodes(dir, [1], { process: identify(process.pid)! })],
  ["stopped", (dir) => changeNodes(dir, [1], { process: beforeReboot })],
  ["starting", (dir) => changeRecord(dir, (record) => ({ ...record, phase: "starting" }))],
  ["failed", (dir) => changeRecord(dir, (record) => ({ ...record, phase: "failed" }))],
  ["missing", (dir) => rmSync(dir, { recursive: true })],
  ["unusable", (dir) => writeFileSync(recordPath(dir), "{")],
])("a testnet is listed as %s, and pruned only if it is missing", async (state, change) => {
  const dir = await registered();
  change(dir);
  expect(await states()).toEqual({ [dir]: state });
  expect(await states(undefined, "--prune")).toEqual(state === "missing" ? {} : { [dir]: state });
});

test("a moved testnet is missing until it is moved back", async () => {
  const dir = await registered();
  const moved = `${dir}-moved`;
  renameSync(dir, moved);
  expect(await states(moved)).toEqual({ [dir]: "missing", [moved]: "unusable" });
  renameSync(moved, dir);
  expect(await states()).toEqual({ [dir]: "stopped" });
});

test("concurrent testnets are all listed, and down leaves nothing", async () => {
  const dirs = await Promise.all([registered(), registered(), registered()]);
  expect(Object.keys(await states()).toSorted()).toEqual(dirs.toSorted());
  for (const dir of dirs) await runMain(["down", "--dir", dir]);
  expect(readdirSync(registry())).toEqual([]);
});

test("a damaged registration is named, and hides no other", async () => {
  const dir = await registered();
  const damaged = join(registry(), `${"0".repeat(64)}.json`);
  writeFileSync(damaged, "");
  expect(await runMain(["ls", "--dir", dir])).toEqual({
    code: 0,
    out: `stopped\t0/4\t${dir}\n`,
    err: expect.stringContaining(damaged),
  });
});

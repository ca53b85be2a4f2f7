/** What the commands say about a folder that takes longer to read than their checks may last. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { connected, joining } from "../../../../harness/daemon-pair.ts";
import { needsProgram } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { sharedFolder } from "../../../../harness/folder-of-test.ts";

const preload = import.meta.resolve("../../../support/slow-disk.ts");

test("backup, the list of losses and folder leave go by file times, say so, and do not warn", async (context) => {
  needsProgram(context, "env");
  const root = temporaryFolder();
  const switchFile = join(root, "slow");
  const through = ["env", `NODE_OPTIONS=--import=${preload}`, `SLOW_DISK_SWITCH=${switchFile}`];
  const one = await daemonOfTest({ dataDir: join(root, "one"), through });
  const other = await daemonOfTest({ dataDir: join(root, "other"), words: await joining(one) });
  await connected(one, other);
  const { name } = await sharedFolder({ one, other }, { video: new Uint8Array(96 * 2 ** 20) });
  const run = (...words: string[]) => runPiped(words, one.info.dataDir);
  expect(await run("sync")).toMatchObject({ code: 0 });
  writeFileSync(switchFile, "");

  const checked = "checked by file sizes and times";
  const note = expect.stringMatching(`^folder ${name}: ${checked}`);
  const backup = await run("backup", join(root, "backup"));
  expect.soft(backup.err).toContain(`folder ${name}: its contents; ${checked}`);
  const [losses, copies, purge] = await Promise.all([
    one.client.request("GET /v1/losses"),
    one.client.request("GET /v1/copies", { query: { folder: name, check: true } }),
    one.client.request("GET /v1/namespaces/{ns}/losses", { ns: `@${name}` }),
  ]);
  expect.soft(losses).toEqual({ losses: [], notes: [note] });
  expect.soft(purge).toEqual({ losses: [], notes: [note] });
  expect.soft(copies.notes).toEqual([note]);
  expect.soft((await run("namespace", "drain")).err).toContain(`folder ${name}: ${checked}`);
  const left = await run("folder", "leave", name);
  expect(left.err.split("\n")).toEqual([note, expect.stringMatching(/^Left/), ""]);
});

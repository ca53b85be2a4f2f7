import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { joining } from "../../../../harness/daemon-pair.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { needsProgram } from "../../../support/skipping.ts";

const preload = import.meta.resolve("../../../support/stalled-flushes.ts");

test("a copy is not purged while the other writer has its entries only in memory", async (context) => {
  needsProgram(context, "env");
  const { daemons, details, folder, output, run, untilPrints } = await namedDaemons(["ann"], {
    ann: testedBuild(),
  });
  const switchFile = join(folder, "stalled");
  await daemonOfTest({
    dataDir: join(folder, "bob"),
    words: await joining(daemons.get("ann")!),
    through: ["env", `NODE_OPTIONS=--import=${preload}`, `STALLED_FLUSHES_SWITCH=${switchFile}`],
  });
  await run("ann", "namespace create @empty");
  await run("ann", "namespace purge @empty");
  await run("ann", "namespace create @p --write all");
  await untilPrints("bob", "namespace ls", "@p");
  await run("bob", "namespace join @p");
  await expect
    .poll(async () => (await details("ann", "@p")).holders, soon)
    .toMatchObject([{ ready: true }, { ready: true }]);
  await run("bob", "sync");
  writeFileSync(switchFile, "");
  await run("ann", "kv put -n @p key precious");
  await untilPrints("bob", "kv get -n @p key", "precious");
  expect(await output("ann", "namespace purge @p")).toContain("may be the only copy");
  rmSync(switchFile);
  await run("ann", "kv put -n @p key again");
  await run("ann", "namespace purge @p");
}, 120_000);

/** `COTERIE_TEST_BUILDS=65b09879` fails this test. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { joining } from "../../../../harness/daemon-pair.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";

test("status and sync say what another member has ended, until it resumes or is dismissed", async () => {
  const { folder, daemons, start, stop, run, output, untilPrints } = await namedDaemons(
    ["ann", "bob"],
    { bob: testedBuild() },
  );
  const at = (name: string): string => join(folder, name);
  const status = (): Promise<string> => output("bob", "--json status");
  const startBob = async (): Promise<void> => start("bob", await joining(daemons.get("ann")!));
  for (const name of ["thesis", "denied", "demoted"]) {
    mkdirSync(at(name));
    await run("bob", "folder add", at(name));
    await untilPrints("ann", "namespace ls", name);
    await run("ann", `folder join ${name}`, at(`ann-${name}`));
  }
  await run("bob", "namespace create @pay --write all");
  await untilPrints("ann", "namespace join @pay", /here +ready/);
  for (const name of ["scan", "draft"]) {
    writeFileSync(at(name), name);
    await run("bob", "share add", at(name));
    await untilPrints("ann", "share ls", name);
  }
  await stop("bob");
  await run("ann", "namespace rm @thesis --yes");
  await run("ann", "namespace rm @pay --yes");
  await run("ann", "namespace deny @denied bob --yes");
  await run("ann", "namespace allow @demoted bob --read --yes");
  await run("ann", "share rm scan --force");
  await startBob();
  await run("bob", "share rm draft");
  await expect.poll(() => output("bob", "--json folder ls"), soon).not.toContain("thesis");
  await expect.poll(() => output("bob", "share ls"), soon).not.toContain("scan");
  await untilPrints("bob", "namespace show @demoted", /readers +bob/);
  await stop("bob");
  await startBob();

  const notices = [
    `folder thesis was removed by ann; the files in ${at("thesis")} stay`,
    `${at("demoted")} (ann allowed it only to read)`,
    "@pay was removed by ann",
    "share scan was removed by ann",
  ];
  for (const notice of [...notices, `(ann denied it); ${at("denied")} no longer syncs`])
    expect.soft(await status()).toContain(notice);
  expect(await status()).not.toContain("share draft");
  expect(await output("ann", "--json status")).not.toContain("PROTECTION_ENDED");
  expect(await output("bob", "sync --timeout 1s")).toContain("ann denied it");
  await run("bob", "folder leave denied --force --yes");
  const synced = await run("bob", "sync");
  for (const notice of notices) expect(synced).toContain(notice);

  await run("ann", "namespace allow @demoted bob --write");
  await expect.poll(status, soon).not.toContain("only to read");
  expect(await output("bob", "dismiss thesys")).toContain("there is no notice");
  expect(await run("bob", "dismiss thesis")).not.toContain("scan");
  expect(await run("bob", "dismiss")).toContain("scan");
  await stop("bob");
  await startBob();
  expect(await status()).not.toContain("PROTECTION_ENDED");

  await stop("bob");
  writeFileSync(join(folder, "bob", "notices.json"), "{");
  await startBob();
  expect(await status()).toContain("earlier notices may be missing");
});

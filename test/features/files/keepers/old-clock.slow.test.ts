/** A holder of the last release lets history expire by its own wall clock, so the keeper must hold it back. Under libfaketime. */
import { randomBytes } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { write } from "../../../../harness/folder-of-test.ts";
import { buildRelease, lastRelease } from "../../../../harness/releases/build.ts";
import { soon } from "../../../support/named-daemons.ts";
import type { KeeperList } from "../../../../src/features/files/keepers/schema.ts";
import { newLaptops } from "../../../support/laptops.ts";

test("a keeper's history outlasts a holder of the last release whose clock is a year ahead", async (context) => {
  const [ann, vps] = await newLaptops(context, ["ann", "vps"], 17_741);
  ann.build = buildRelease(lastRelease);
  await ann.start(0);
  await ann.run("network root-key");
  const { ticket } = await ann.run<{ ticket: string }>("invite --untrusted");
  await vps.run("config set keeper.quota 1GiB");
  await vps.start(0, ["--join", ticket]);
  const notes = `${ann.dataDir}-notes`;
  const [file, photo] = [join(notes, "photo"), randomBytes(3_000_000)];
  const seal = () => ann.run("sync --folder notes --with vps --timeout 60s");
  write(notes, { photo, other: "stays" });
  await ann.run("folder add --name notes", notes);
  await expect.poll(async () => (await ann.attempt("keeper add notes vps")).code, soon).toBe(0);
  await seal();
  rmSync(file);
  await seal();

  await ann.stop();
  await ann.start(365);
  // A round ends with the checkpoint that would drop the version, or with its refusal.
  const hasTried = async (): Promise<boolean> => {
    const [copy] = (await ann.run<KeeperList>("keeper ls")).keepers;
    const { counters } = await ann.daemon.client.request("GET /v1/status");
    return copy!.isSettled || (copy!.bytes !== null && counters["keepers.rounds"]! > 3);
  };
  await expect.poll(hasTried, soon).toBe(true);
  await ann.stop();
  await ann.start(0);
  await seal();
  await ann.run("folder restore", file);
  await seal();
  expect(readFileSync(file).equals(photo)).toBe(true);
});

/** `sync` succeeds only if the machine can be wiped, and each of its failures names commands that end it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openNode } from "../../../../src/index.ts";
import { runOnTerminal, runPiped } from "../../../../harness/cli-terminal.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

/** Resolves with the output of a `sync` that must be refused. */
async function refusal(dataDir: string, ...words: string[]): Promise<string> {
  const { code, out, err } = await runPiped(["sync", ...words], dataDir);
  expect([code, err], out).toEqual([4, expect.stringContaining("waiting will not help")]);
  expect(out).not.toContain("Synced.");
  return out;
}

/** Returns the words of the command that a line of the output ends with. */
function hinted(output: string, verb: string): string {
  return new RegExp(`coterie (?:--data-dir \\S+ )?(${verb}[^;\\n]*)`).exec(output)![1]!;
}

test("a sealed copy that only the root key opens counts once that key was shown", async () => {
  const { folder, run, start, stop, untilPrints } = await namedDaemons(["ann"]);
  const ann = join(folder, "ann");
  await run("vps", "config set keeper.quota 1GiB");
  await start("vps", ["--name", "vps", "--join", (await run("ann", "invite --untrusted")).trim()]);
  await untilPrints("ann", "--json members", '"name":"vps"');
  await run("ann", "namespace create @pay");
  await run("ann", "kv put -n @pay salary 1");
  await run("ann", "keeper add @pay vps");
  // This looks whether the key is still on the disk.
  expect((await runOnTerminal(["invite"], ann)).err).toContain("root key");
  const output = await refusal(ann, "-n", "@pay");
  expect(output).toContain("@pay: sealed on vps");
  expect(output).toMatch(/root key .* recover @pay .* has never been shown/);
  expect(await refusal(ann)).toContain("has never been shown");

  await run("ann", hinted(output, "network"));
  await stop("ann");
  await start("ann");
  expect(await run("ann", "sync -n @pay")).toMatch(/not covered: the root key.*\nSynced/);
});

test("a council must outlast this voter", async () => {
  const { daemons, folder, output, run, start, stop, untilPrints } = await namedDaemons([
    "ann",
    "bob",
  ]);
  const ann = join(folder, "ann");
  expect(await run("ann", "sync")).toBe("public state: on bob\nSynced.\n");
  await run("ann", "council create main --voters ann");
  await run("ann", "cas put deployed v1");
  const alone = await refusal(ann);
  expect(alone).toContain("council main: without this machine, no other member votes");
  await run("ann", "sync -n default");
  expect(await run("bob", "sync")).not.toContain("council");

  // Two members cannot have a majority without each other, and lose no register.
  await run("ann", hinted(alone, "council"));
  expect(await run("ann", "sync")).toMatch(/not covered: .*vote in council main.*\nSynced/);

  const { ticket } = JSON.parse(await run("ann", "--json invite")) as { ticket: string };
  await start("cat", ["--name", "cat", "--join", ticket]);
  await untilPrints("ann", "--json members", '"name":"cat"');
  const pair = await refusal(ann);
  expect(pair).toContain("council main: without this machine, it has no majority");
  await run("ann", hinted(pair, "council"));
  await stop("cat");
  expect(await run("ann", "sync")).not.toContain("council");

  // The removed voter may have been the only other one that had a decision.
  await run("ann", "members remove cat");
  await run("ann", hinted(await refusal(ann), "council"));
  const notice = await run("ann", "sync");
  await daemons.get("ann")!.kill();
  await expect
    .poll(() => output("bob", `${hinted(notice, "council")} --yes`), soon)
    .toContain("keeping 1 register");
  expect(await run("bob", "cas get deployed")).toContain("v1");
});

test("the only member is told to add another voter, also through the library", async () => {
  const dataDir = temporaryFolder();
  const settings = {
    "node.name": "ann",
    "network.listen": "/ip4/127.0.0.1/tcp/0",
    "network.mdns": false,
  };
  const node = await openNode({ dataDir, settings });
  onTestFinished(() => node.stop());
  await runPiped(["council", "create", "main", "--voters", "ann"], dataDir);
  await expect(node.sync()).rejects.toThrow(
    /council main.*coterie invite; then run: coterie council voters main ann,NEW/,
  );
});

test("results of jobs count until they are delivered or removed", async () => {
  needsUnix("sh");
  const { folder, run, untilPrints } = await namedDaemons(["ann", "bob"]);
  await run("bob", "lend --to ann --unsandboxed ann --when always");
  expect(await run("ann", "run -- echo delivered")).toBe("delivered\n");
  await run("ann", "run --detach -- true");
  const waiting = (await run("ann", "run --detach -- sh -c", "echo begun; sleep 600")).trim();
  await untilPrints("ann", `jobs logs ${waiting}`, "begun");
  expect(await run("ann", "sync")).toMatch(/not covered: \d unfinished job/);
  await run("ann", `jobs cancel ${waiting}`);
  await untilPrints("ann", `jobs show ${waiting}`, /stdout +6 B/);
  await untilPrints("ann", "sync", /^public state: on bob\nSynced/);

  const id = (await run("ann", "run --detach -- sh -c", "echo 42; echo 43 > answer")).trim();
  await untilPrints("ann", `jobs show ${id}`, "succeeded");
  const output = await refusal(join(folder, "ann"));
  expect(output).toContain(`undelivered results of ${id.slice(0, 8)}\n`);
  await run("ann", "sync -n default");
  expect(await run("ann", hinted(output, "jobs logs"))).toBe("42\n");
  const cid = /^files +(\S+)/m.exec(await run("ann", hinted(output, "jobs show")))![1]!;
  const saved = join(folder, "saved");
  await run("ann", hinted(output, "share get").replace("CID", cid).replace(" PATH", ""), saved);
  expect(readFileSync(join(saved, "answer"), "utf8")).toBe("43\n");
  await run("ann", hinted(output, "jobs rm"));
  await run("ann", "sync");

  await run("ann", "run -- sh -c", "touch stray");
  expect(await run("ann", "sync")).toMatch(/not covered: jobs: the files of \w{8}, which ran/);
});

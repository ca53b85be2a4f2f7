/** What users are told beside an untrusted member, and what still works there. Each hint is followed to its end. */
import { execSync } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { program } from "../../../../harness/daemon-process.ts";
import { soon } from "../../../support/named-daemons.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { keeperGroup } from "../../files/keepers/group.ts";
import { join } from "node:path";
import { runOnTerminal } from "../../../../harness/cli-terminal.ts";

test("sync names the public values, and its commands move them to the keeper", async () => {
  const { attempt, folder, output, run } = await keeperGroup(["ann"]);
  expect(await run("ann", "sync")).toBe("public state: directory on vps\nSynced.\n");
  await run("ann", "kv put 钥匙 值");
  await run("ann", "counter add visits 3");
  const { code, out, err } = await attempt("ann", "sync");
  expect([code, err]).toEqual([4, expect.stringContaining("waiting will not help")]);
  expect(out).toContain("vps gets none of 2 public values, such as in namespace default");
  const status = async () => (await runOnTerminal(["status"], join(folder, "ann"))).out;
  await expect.poll(status, soon).toMatch(/vps.*directory only/);
  expect(await status()).toContain("Only on this machine: 2 changes");
  expect(await status()).not.toMatch(/agree|in sync|lacks/);

  const commands = /namespace with: (.*); then delete/.exec(out)![1]!.split("; then: ");
  expect(commands).toHaveLength(4);
  for (const command of commands) {
    const line = command.replaceAll(
      "coterie --data-dir",
      `"${process.execPath}" "${program}" --data-dir`,
    );
    expect(command).toContain(folder);
    execSync(line, { stdio: "pipe" });
  }
  await run("ann", "counter del visits");
  expect(await run("ann", "sync")).toMatch(/@default: sealed on vps[^]*Synced/);
  expect(await run("ann", "kv get -n @default 钥匙")).toBe("值\n");
  expect(await run("ann", "counter get -n @default visits")).toBe("3\n");
  await expect.poll(status, soon).toMatch(/vps.*has its sealed copies/);
  expect(await output("ann", "import - --into @default")).toContain("--namespace NAME");
});

test("the entries of a scheduled backup are no public values, but a user's keys beside them are", async () => {
  const { attempt, output, run } = await keeperGroup(["ann"]);
  await run("ann", "council create main --voters ann");
  await run("ann", "backup --every 1d --to", temporaryFolder());
  await run("ann", "schedule run backup");
  expect(await run("ann", "record ls -n schedules")).toContain("backup");
  expect(await output("ann", "sync -n schedules")).toContain("Synced.");
  expect(await output("ann", "status")).not.toContain("Only on this machine");
  await run("ann", "record set -n schedules monday task=gym");
  await run("ann", "kv put -n councils --multi town 1");
  expect((await attempt("ann", "sync")).out).toContain("none of 2 public values");
});

test("it refuses reads with the reason, and gets neither jobs nor a private namespace", async () => {
  const { output, run } = await keeperGroup(["ann"]);
  for (const line of [
    "kv get a",
    "kv ls",
    "share ls",
    "event subscribe a",
    "run -- true",
    "lend --to ann",
  ])
    expect
      .soft(await output("vps", line), line)
      .toContain("this node is an untrusted member, so it cannot");
  await run("ann", "namespace create @pay --write tag:site=home");
  await run("ann", "lend --to tag:site=home");
  for (const line of [
    "namespace allow @pay vps --read",
    "namespace create @x --write vps",
    "lend --to vps",
    "run --on vps -- true",
  ])
    expect
      .soft(await output("ann", line), line)
      .toContain("vps is an untrusted member, so it cannot");

  await run("ann", "members tag vps site=home");
  const voidRules = async () =>
    (await run("ann", "status --json")).split("UNTRUSTED_RULE").length - 1;
  expect(await voidRules()).toBe(2);
  expect(await output("vps", "namespace join @pay")).toContain("so it cannot read @pay");
  await run("ann", "namespace deny @pay vps --yes");
  await run("ann", "lend --off");
  expect(await voidRules()).toBe(0);
});

test("it learns only of the services whose rules name it, also after a restart", async () => {
  const { output, run, start, stop, untilPrints } = await keeperGroup(["ann"]);
  // A health check closes its connection without reading, which resets it.
  const server = createServer((socket) => socket.on("error", () => undefined).end("greeting"));
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const expose = `--tcp ${(server.address() as AddressInfo).port} --allow`;
  await run("ann", `service expose intranet ${expose} all`);
  await run("ann", `service expose web ${expose} vps`);
  for (const step of [async () => undefined, () => stop("vps").then(() => start("vps"))]) {
    await step();
    await untilPrints("vps", "service ls", "web");
    expect(await run("vps", "service ls")).not.toContain("intranet");
    expect(await output("vps", "service connect web")).toContain("greeting");
  }
  await run("ann", `service expose web ${expose} all`);
  await expect.poll(() => output("vps", "service ls"), soon).not.toContain("web");
});

/** Sharded namespaces on real daemons. The tests build on one another. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import { connected, joining } from "../../../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon } from "../../../../harness/daemon-process.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";

const folder = mkdtempSync(join(tmpdir(), "coterie-test-"));
const daemons: DaemonProcess[] = [];
const soon = { timeout: 40_000, interval: 100 };
const ns = "@m";

beforeAll(async () => {
  for (const name of ["ann", "bob", "carl", "dora"]) {
    const words = ["--name", name, ...(daemons[0] ? await joining(daemons[0]) : [])];
    const daemon = await launchDaemon({ dataDir: join(folder, name), words });
    if (daemons[0]) await connected(daemons[0], daemon);
    daemons.push(daemon);
  }
});
afterAll(async () => {
  await Promise.all(daemons.map((daemon) => daemon.kill()));
  rmSync(folder, { recursive: true });
});

const run = ({ info }: DaemonProcess, command: string) =>
  runPiped(command.split(" "), info.dataDir);
const out = async (daemon: DaemonProcess, command: string) => {
  const result = await run(daemon, command);
  return result.code === 0 ? result.out : result.err;
};
const details = ({ client }: DaemonProcess, name = ns) =>
  client.request("GET /v1/namespaces/{ns}", { ns: name });

/** Waits until exactly the chosen members keep it, and all of `among` agree. */
async function settled(copies: number, among = daemons, name = ns) {
  const view = async (daemon: DaemonProcess) => {
    const { placement } = await details(daemon, name);
    return placement!.members
      .filter(({ state }) => state !== "down")
      .map((each) => `${each.name} ${each.state}`)
      .join();
  };
  const views = async () => [...new Set(await Promise.all(among.map(view)))].join("|");
  await expect.poll(views, soon).toMatch(new RegExp(`^(?:\\w+ ready,?){${copies}}$`));
  let holders: DaemonProcess[] = [];
  const findHolders = async () => {
    const held = await Promise.all(among.map(async (daemon) => (await details(daemon, name)).copy));
    return (holders = among.filter((_daemon, at) => held[at] === "ready")).length;
  };
  await expect.poll(findHolders, soon).toBe(copies);
  return { holders, others: among.filter((daemon) => !holders.includes(daemon)) };
}

test("every member uses all types of an admin's namespace, and only two keep it", async () => {
  await run(daemons[0]!, "namespace create @m --write all --copies 2 --replace-after 2s");
  await run(daemons[0]!, "kv put -n @m first 1");
  const { holders, others } = await settled(2);
  const [one, other] = others as [DaemonProcess, DaemonProcess];
  const steps = [
    [
      "kv put -n @m a/ü.. 12345678901234567890 --json-value",
      "kv get -n @m a/ü..",
      "12345678901234567890\n",
    ],
    ["counter add -n @m c 2", "counter get -n @m c", "2\n"],
    ["set add -n @m s x", "set ls -n @m s", "x\n"],
    ["log append -n @m l item", "log tail -n @m l", "item"],
    ["kv put -n @m first 2", "kv history -n @m first", "1\n"],
  ] as const;
  for (const [write, read, result] of steps) {
    expect(await run(one, write)).toMatchObject({ code: 0 });
    // the answer waits for the second holder
    for (const daemon of [one, other, ...holders])
      expect(await out(daemon, read)).toContain(result);
  }
  const lines = Array.from({ length: 3_000 }, (_, at) => `{"key":"i/${at}","value":${at}}\n`).join(
    "",
  );
  expect(
    await coterie(["kv", "import", "-n", ns, "-"], { ...one.info, input: lines }),
  ).toMatchObject({ code: 0 });
  expect((await out(other, "kv export -n @m --prefix i/")).split("\n")).toHaveLength(3_001);
  expect(await out(one, "kv get -n @m missing")).toContain("no such key");
  expect(await out(one, "namespace show @m")).toMatch(
    /copies +2 of 2 online: \w+, \w+\n +moving +nothing/,
  );
});

test("a watch is forwarded, and ends when the caller loses access", async () => {
  const { holders, others } = await settled(2);
  const watcher = others.find((daemon) => daemon !== daemons[0])!;
  const query = { prefix: "w", cursor: "0" };
  const events = watcher.client.stream("GET /v1/watch/{ns}", { ns, query })[Symbol.asyncIterator]();
  await run(holders[0]!, "kv put -n @m w1 seen");
  expect((await events.next()).value).toMatchObject({ key: "w1", value: "seen" });
  const { name } = watcher.info;
  await run(daemons[0]!, `namespace deny @m ${name}`);
  for (const daemon of daemons) {
    await expect.poll(async () => (await details(daemon)).writers, soon).not.toContain(name);
  }
  await run(holders[0]!, "kv put -n @m w2 secret");
  await expect(events.next()).rejects.toMatchObject({ code: "REFUSED" });
  await run(daemons[0]!, `namespace allow @m ${name} --read`);
  await expect.poll(() => out(watcher, "kv get -n @m w2"), soon).toBe("secret\n");
  expect(await out(watcher, "kv put -n @m w3 no")).toContain("may not write");
  await run(daemons[0]!, `namespace allow @m ${name} --write`);
  await expect.poll(async () => (await details(watcher)).access, soon).toBe("write");
});

test("a drained member's copy moves with its history while clients keep counting", async () => {
  const { holders, others } = await settled(2);
  // fills the first page of the history
  await run(holders[0]!, `kv put -n @m u ${"x".repeat(256 * 1024)}`);
  for (const words of ["u good", "u bad", "added bad"])
    await run(holders[0]!, `kv put -n @m ${words}`);
  const history = await out(holders[0]!, "kv history -n @m u");
  expect(history.length).toBeGreaterThan(256 * 1024);
  const drained = run(holders[0]!, "namespace drain");
  const state = { isDraining: true, added: 0 };
  void drained.then(() => (state.isDraining = false));
  while (state.isDraining) {
    for (const { client } of [holders[0]!, others[0]!]) {
      await client.request("POST /v1/counter/{ns}/{key}", { ns, key: "n", json: { by: 1 } });
      state.added++;
    }
  }
  expect(await drained).toMatchObject({ code: 0, err: "This node is drained.\n" });
  const { holders: now } = await settled(2);
  expect(now).not.toContain(holders[0]);
  const newcomer = now.find((daemon) => !holders.includes(daemon))!;
  expect(await out(newcomer, "kv history -n @m u")).toBe(history);
  expect(await out(newcomer, "kv undo -n @m u")).toBe("restored u: good\n");
  expect(await out(newcomer, "kv undo -n @m added")).toBe("deleted added\n");
  for (const daemon of daemons) {
    await expect.poll(() => out(daemon, "counter get -n @m n"), soon).toBe(`${state.added}\n`);
  }
  await run(holders[0]!, "namespace drain --undo");
  await expect.poll(async () => (await settled(2)).holders, soon).toEqual(holders);
});

test("a plain member's namespace is neither kept nor used without joining", async () => {
  const [, bob, carl] = daemons as [DaemonProcess, DaemonProcess, DaemonProcess];
  await run(bob, "namespace create @own --write all --copies 2");
  await expect.poll(() => out(carl, "kv put -n @own k v"), soon).toContain("has not joined");
  await expect.poll(() => out(bob, "status"), soon).toContain("@own has 1 of 2 copies online");
  expect((await run(bob, "doctor")).out).toContain("have joined it");
  await run(carl, "namespace join @own");
  await settled(2, [bob, carl], "@own");
  expect(await run(carl, "namespace drain")).toMatchObject({
    code: 5,
    err: expect.stringContaining("@own stays here for now"),
  });
  await run(carl, "namespace drain --undo");
});

test("nor does it become an admin's by that admin's changes, or by its creator's removal", async () => {
  const ann = daemons[0]!;
  const eve = await daemonOfTest({
    dataDir: join(folder, "eve"),
    words: ["--name", "eve", ...(await joining(ann))],
  });
  await connected(ann, eve);
  await run(eve, "namespace create @bait --write all --copies 1");
  await expect.poll(() => out(ann, "namespace show @bait"), soon).toContain("1 of 1");
  await run(ann, "members remove eve");
  await run(ann, "namespace copies @own 1");
  expect((await details(ann, "@bait")).placement).toMatchObject({ copies: 1, needsJoin: true });
  expect((await details(ann, "@own")).placement).toMatchObject({ copies: 1, needsJoin: true });
});

test("a failed holder is replaced, and without any the answer is an error", async () => {
  const first = await settled(2);
  await first.holders[0]!.kill();
  expect(await out(first.others[0]!, "kv get -n @m first")).toBe("2\n");
  const living = daemons.filter((daemon) => daemon !== first.holders[0]);
  const { holders, others } = await settled(2, living);
  await Promise.all(holders.map((daemon) => daemon.kill()));
  expect(await run(others[0]!, "kv ls -n @m")).toMatchObject({
    code: 1,
    out: "",
    err: expect.stringContaining("no member with a complete copy of @m is reachable"),
  });
  // The last member is alone, which the text of `status` gives as the cause.
  await expect
    .poll(
      async () => JSON.parse((await run(others[0]!, "status --check --json")).out).problems,
      soon,
    )
    .toContainEqual(
      expect.objectContaining({
        message: expect.stringContaining("@m has 0 of 2 copies online"),
        causedBy: "NODE_ALONE",
      }),
    );
});

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { constants } from "node:os";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { decodeUtf8, encodeUtf8 } from "../../../../src/core/codec.ts";
import { councilPurpose } from "../../../../src/features/data/council/protocol.ts";
import { waitForExit } from "../../../../src/host/process/process-tree.ts";
import { pauseProcess } from "../../../support/paused-process.ts";
import { startHostileMember } from "../../../support/hostile-member.ts";
import { createCouncil } from "../../../../harness/council.ts";
import { coterie, type Outcome } from "../../../../harness/coterie-command.ts";
import {
  type DaemonProcess,
  launchDaemon,
  plainEnvironment,
  program,
  root,
  until,
} from "../../../../harness/daemon-process.ts";
import { connected, joining } from "../../../../harness/daemon-pair.ts";
import { temporaryFolder } from "../../../support/cli-process.ts";

const folder = temporaryFolder();
let [a, b, c]: DaemonProcess[] = [];

async function launch(name: string, ...words: string[]): Promise<DaemonProcess> {
  const all = ["--name", name, "--enable-faults", ...words];
  return launchDaemon({ dataDir: join(folder.path, name), words: all });
}

function on(name: string, ...words: string[]): Promise<Outcome> {
  return coterie(words, { dataDir: join(folder.path, name) });
}

/** Everyone who is named is cut off from all others; without names, all are connected again. */
async function cutOff(...daemons: DaemonProcess[]): Promise<void> {
  const all = [a!, b!, c!];
  for (const daemon of all) {
    const others = all.filter((other) => {
      return other !== daemon && (daemons.includes(daemon) || daemons.includes(other));
    });
    const blockedPeers = others.map(({ info }) => info.peerId);
    await daemon.client.request("PUT /v1/faults", { json: { blockedPeers } });
  }
}

beforeAll(async () => {
  a = await launch("a");
  const words = await joining(a);
  [b, c] = await Promise.all([launch("b", ...words), launch("c", ...words)]);
  await createCouncil(a, b, c);
});

afterAll(async () => {
  for (const daemon of [a, b, c]) await daemon?.kill();
  folder[Symbol.dispose]();
});

test("a swap that expects another value is refused on every machine", async () => {
  expect(await on("a", "cas", "put", "x", "1")).toMatchObject({ code: 0 });
  expect(await on("b", "cas", "swap", "x", "1", "2")).toMatchObject({ code: 0 });
  expect(await on("c", "cas", "swap", "x", "1", "3")).toMatchObject({ code: 1 });
  expect(await on("c", "cas", "get", "x")).toMatchObject({ code: 0, out: "2\n" });
});

test("a lease runs a command on one machine at a time, with growing fencing numbers", async () => {
  const script = 'echo "$COTERIE_FENCE"; exit 3';
  const run = (name: string): Promise<Outcome> =>
    on(name, "lease", "run", "job", "--ttl", "5s", "--", "sh", "-c", script);
  const outcomes = await Promise.all([run("b"), run("c")]);

  expect(outcomes.map(({ code }) => code)).toEqual([3, 3]);
  const [one, other] = outcomes.map(({ out }) => Number(out));
  expect(one).not.toBe(other);
  expect(await on("a", "lease", "ls", "--json")).toMatchObject({ out: '{"leases":[]}\n' });
});

test("Ctrl-C releases the lease, and a command line that is killed takes its command along", async () => {
  const env = { ...plainEnvironment(), COTERIE_DATA_DIR: join(folder.path, "b") };
  const run = async () => {
    const words = ["lease", "run", "cut", "--", "sh", "-c", "echo $$; sleep 60"];
    const child = spawn(process.execPath, [program, ...words], { env });
    const [line] = (await once(createInterface({ input: child.stdout }), "line")) as [string];
    return { child, pid: Number(line) };
  };
  const interrupted = await run();
  interrupted.child.kill("SIGINT");
  expect(await once(interrupted.child, "exit")).toEqual([128 + constants.signals.SIGTERM, null]);
  expect(await on("a", "lease", "ls", "--json")).toMatchObject({ out: '{"leases":[]}\n' });
  const killed = await run();
  killed.child.kill("SIGKILL");
  expect(await waitForExit(killed.pid, 10_000)).toBe(true);
});

test("a council is still there after a member has deleted its record", async () => {
  const deleted = await on("b", "kv", "del", "main", "--namespace", "councils");
  expect(deleted).toMatchObject({ code: 0, err: "" });
  await until("it is back", async () => (await on("b", "cas", "get", "x")).code === 0);
  const replaced = await on("a", "council", "create", "main", "--voters", "a,b", "--replace");
  expect(replaced).toMatchObject({ code: 1, err: expect.stringContaining("still has a majority") });
  expect(await on("c", "cas", "get", "x")).toMatchObject({ out: "2\n" });
});

test("the commands of the guide work", async () => {
  const programs = join(folder.path, "programs");
  mkdirSync(programs);
  const script = `#!/bin/sh\nexec '${process.execPath}' '${program}' "$@"\n`;
  writeFileSync(join(programs, "coterie"), script, { mode: 0o755 });
  writeFileSync(join(folder.path, "migrate.sh"), "#!/bin/sh\n", { mode: 0o755 });
  const guide = readFileSync(join(root, "docs/guides/councils.md"), "utf8");
  const blocks = [...guide.matchAll(/^```sh\n(.*?)^```/gms)].map(([, block = ""]) => block);
  const env = {
    ...plainEnvironment(),
    PATH: [programs, process.env["PATH"]].join(delimiter),
    COTERIE_DATA_DIR: join(folder.path, "a"),
  };
  const names = { main: "guide", falcon: "a", owl: "b", heron: "c", robin: "c" };
  for (const block of blocks) {
    const text = block.replaceAll(/\b(?:main|falcon|owl|heron|robin)\b/g, (name) => {
      return names[name as keyof typeof names];
    });
    const child = spawn("sh", ["-e", "-c", text], { cwd: folder.path, env, stdio: "ignore" });
    expect([text, await once(child, "close")]).toEqual([text, [0, null]]);
  }
});

test("a machine without a majority can read an old value, but decides nothing", async () => {
  await on("c", "cas", "put", "site", "v1");
  await cutOff(c!);
  const put = await on("c", "cas", "put", "site", "v2");
  expect(put).toMatchObject({ code: 7, err: expect.stringMatching(/missing: (a, b|b, a)/) });
  const { council } = await c!.client.request("GET /v1/status");
  expect(council.problems.join()).toContain("the council main has no majority");
  expect(await on("c", "cas", "get", "site", "--stale")).toMatchObject({ code: 0, out: "v1\n" });
  expect(await on("b", "cas", "put", "site", "v3")).toMatchObject({ code: 0 });
  await cutOff();
  await until("c is connected again", async () => (await on("c", "cas", "get", "site")).code === 0);
  expect(await on("c", "cas", "get", "site")).toMatchObject({ out: "v3\n" });
});

test("while a majority is paused, a sent change is unknown, and a lease ends its command", async () => {
  await on("a", "cas", "put", "site", "v4"); // the next change is sent without asking first
  const marks = join(folder.path, "marks");
  const script = `trap '' TERM; while :; do echo >> ${marks}; sleep 0.1; done`;
  const leased = on("a", "lease", "run", "job", "--ttl", "3s", "--", "sh", "-c", script);
  await until("the command runs", () => existsSync(marks));
  try {
    const paused = await Promise.all([b!, c!].map(({ pid }) => pauseProcess(pid)));
    const [put, run] = await Promise.all([on("a", "cas", "put", "site", "v5"), leased]);
    expect(
      paused.map(({ hasRun }) => hasRun()),
      "a paused voter has run",
    ).toEqual([false, false]);
    expect(put).toMatchObject({ code: 4, err: expect.stringContaining("may have taken effect") });
    expect(run).toMatchObject({ code: 7, err: expect.stringContaining("could not be renewed") });
  } finally {
    for (const daemon of [b!, c!]) daemon.signal("SIGCONT");
  }
  const { size } = statSync(marks);
  await until("a majority answers", async () => (await on("a", "cas", "get", "site")).code === 0);
  expect(statSync(marks).size).toBe(size);
});

test("a member that is no admin cannot install voters, and is banned for malformed questions", async () => {
  const { ticket } = await a!.client.request("POST /v1/invite");
  const { net } = await startHostileMember(join(folder.path, "hostile"), ticket);
  onTestFinished(() => net.stop());
  await until("it is connected", () => net.connected().includes(a!.info.peerId));
  const [council] = (await a!.client.request("GET /v1/councils")).councils;
  const voters = { epoch: 99, voters: [{ peer: net.self, store: "0".repeat(32) }] };
  const question = { voters, floor: { counter: 0, version: 0 } };
  const line = { id: 1, council: council!.id, kind: "install", question };
  const ask = async (text: string): Promise<string> => {
    const signal = AbortSignal.timeout(10_000);
    const channel = await net.bulk.open(a!.info.peerId, councilPurpose, signal, "libp2p");
    await channel.write(encodeUtf8(`${text}\n`));
    for await (const chunk of channel.chunks) return decodeUtf8(chunk);
    return "closed";
  };
  expect(await ask(JSON.stringify(line))).toContain("only admins and owners");
  await expect(ask(JSON.stringify({ ...line, question: { voters: [] } }))).rejects.toMatchObject({
    code: "UNREACHABLE",
  });
  await until("it is banned", () => a!.log().some(({ message }) => message === "banned a peer"));
});

test("a restored backup does not vote until it is made a voter again", async () => {
  const file = join(folder.path, "c.backup");
  expect(await on("c", "backup", file)).toMatchObject({ code: 0 });
  await c!.kill();
  rmSync(join(folder.path, "c"), { recursive: true });
  expect(await on("c", "restore", file)).toMatchObject({ code: 0 });
  c = await launch("c");
  await Promise.all([connected(a!, c), connected(b!, c)]);
  const problems = async () => {
    const { councils } = await a!.client.request("GET /v1/councils");
    const main = councils.find(({ name }) => name === "main")!;
    return main.voters.map(({ name, problem }) => [name, problem]);
  };
  expect(await problems()).toContainEqual([
    "c",
    "its store is not that of a voter, such as after a restore",
  ]);
  const { council } = await c.client.request("GET /v1/status");
  expect(council.problems).toContainEqual(
    expect.stringMatching(/restored .* council voters main a,b,c$/),
  );
  for (const words of [["doctor"], ["status", "--check"]])
    expect((await on("c", ...words)).out).toMatch(/--data-dir \S+ council voters main a,b,c/);
  expect(await on("a", "council", "voters", "main", "a,b,c")).toMatchObject({ code: 0, err: "" });
  expect((await problems()).map(([, problem]) => problem)).toEqual([null, null, null]);
  expect(await on("c", "cas", "get", "x")).toMatchObject({ out: "2\n" });
});

test("the removal of a voter says so, until it is replaced", async () => {
  const { out } = await on("a", "members", "remove", "c");
  expect(out).toMatch(/its vote in the council main:\n.* council voters main a,b,c$/m);
  expect(await on("a", "council", "voters", "main", "a,b")).toMatchObject({ code: 0 });
  const { council } = await a!.client.request("GET /v1/status");
  expect(council.problems.join()).not.toContain("main");
});

/** `coterie join` for a node that has a network already. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { decodeTicket, encodeTicket } from "../../src/core/ticket.ts";
import { openNode } from "../../src/daemon/daemon.ts";
import type { OpenNode } from "../../src/daemon/node-options.ts";
import { writePrevious } from "../../src/daemon/replace-node.ts";
import { configSet, ensureNode, joinNode, loadNode, readConfig } from "../../src/daemon/setup.ts";
import { admitSuccessor } from "../../src/daemon/switch-network.ts";
import { dataDirPaths } from "../../src/host/data-dir/data-dir.ts";
import { setPassphrase } from "../../src/host/data-dir/passphrase.ts";
import { runOnTerminal, runPiped } from "../../harness/cli-terminal.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { plainEnvironment, program, until } from "../../harness/daemon-process.ts";
import { needsLinux, needsProgram } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { slowTest } from "../../harness/suite.ts";

const settings = {
  "network.listen": ["/ip4/127.0.0.1/tcp/0"],
  "network.mdns": false,
  "network.portMapping": false,
};
const hostDir = mkdtempSync(join(tmpdir(), "coterie-join-"));
let host: OpenNode;

beforeAll(async () => {
  host = await openNode({ dataDir: hostDir, settings: { ...settings, "node.name": "home" } });
  await host.write("default", { put: { both: "theirs", same: "equal" }, delete: ["gone"] });
});
afterAll(async () => {
  await host.stop();
  rmSync(hostDir, { recursive: true });
});

const newDir = (): string => join(temporaryFolder(), "node");
const newTicket = async (): Promise<string> =>
  (await host.client.request("POST /v1/invite")).ticket;

async function nodeOfTest(dataDir: string): Promise<OpenNode> {
  const node = await openNode({ dataDir, settings });
  onTestFinished(() => node.stop());
  return node;
}

slowTest("a running node survives bad tickets, and then joins with its keys", async (context) => {
  needsLinux(context); // for the options of its `script`
  needsProgram(context, "script");
  const dataDir = newDir();
  const { client, info } = await daemonOfTest({ dataDir, words: ["--name", "owl"] });
  const run = (...words: string[]) => runPiped(words, dataDir);
  for (const key of ["mine", "both", "gone"]) await run("kv", "put", key, "ours");
  await run("kv", "put", "same", "equal");
  await run("counter", "add", "cups");
  await run("namespace", "create", "@pay");
  expect((await run("kv", "put", "-n", "@pay", "secret", "1")).code).toBe(0);

  const ticket = await newTicket();
  const revoked = await host.client.request("POST /v1/invite");
  await host.client.request("POST /v1/invitations/revoke", { json: { id: revoked.invitation.id } });
  const addresses = [`/ip4/127.0.0.1/tcp/1/p2p/${host.info.peerId}`];
  const network = { ...decodeTicket(ticket).network, id: new Uint8Array(32).fill(7) };
  const unreachable = encodeTicket({ ...decodeTicket(ticket), network, addresses });
  for (const [words, code, says] of [
    [[ticket], 1, /join --bring-keys.*join --set-aside/],
    [[ticket.slice(0, -9), "--set-aside"], 2, /truncated/],
    [[revoked.ticket, "--set-aside"], 6, /stays in its network: the ticket was revoked/],
    [[unreachable, "--set-aside", "--timeout", "300ms"], 4, /no member has answered yet at/],
  ] as const) {
    expect(await run("join", ...words)).toMatchObject({ code, err: expect.stringMatching(says) });
    expect((await client.request("GET /v1/id")).peerId).toBe(info.peerId);
  }

  const command = `'${process.execPath}' '${program}' join --name desk`;
  const env = { ...plainEnvironment(), COTERIE_DATA_DIR: dataDir };
  const terminal = spawn("script", ["-qec", command, "/dev/null"], { env });
  onTestFinished(() => void terminal.kill());
  const ended = once(terminal, "close");
  let screen = "";
  terminal.stdout.on("data", (chunk: Buffer) => (screen += chunk.toString()));
  await until("it asks for the ticket", () => screen.includes("Ticket: "));
  terminal.stdin.write(`${ticket}\n`);
  await until("it asks about the keys", () => screen.includes("Enter to cancel: "));
  terminal.stdin.write("b\n");
  expect([(await ended)[0], screen]).toEqual([0, expect.stringContaining("network home as desk")]);
  expect(screen).toMatch(/copied +2 keys\s+skipped +2 keys.*\s+both in default\s+gone in default/);
  expect(screen).toContain("stayed   counters, private namespaces");

  const status = await client.request("GET /v1/status");
  expect(status).toMatchObject({ name: "desk", process: { pid: info.pid } });
  expect(status.state.namespaces.map(({ name }) => name)).toEqual(["default", "roster", "sys"]);
  await until("the key arrives", async () => (await host.get("default", "mine")) === "ours");
  expect((await run("kv", "get", "both")).out).toMatch(/^theirs/);
  expect((await run("kv", "get", "gone")).code).toBe(1);
  expect((await runOnTerminal(["explain", "mine"], hostDir)).out).toMatch(/^desk +20/m);
  const page = async (): Promise<string> =>
    stripVTControlCharacters((await runOnTerminal(["status"], hostDir)).out);
  await expect.poll(page, { timeout: 25_000 }).toMatch(/^desk +in sync +direct/m);
  const { previous } = await client.request("GET /v1/join");
  expect(await (await nodeOfTest(previous!.left.keptIn)).get("default", "both")).toBe("ours");
  expect((await run("join", await newTicket())).out).toMatch(/^added the ticket's addresses/);
});

test("a running node with an unused network joins without a question", async () => {
  const dataDir = newDir();
  const { client } = await daemonOfTest({ dataDir });
  const { code, out } = await coterie(["join", "--json"], { dataDir, input: await newTicket() });
  expect(code).toBe(0);
  expect(JSON.parse(out)).toMatchObject({ outcome: "joined", network: host.info.network });
  expect((await client.request("GET /v1/status")).membership.rank).toBe("member");
});

slowTest.each([
  ["--bring-keys", "bring", "ours"],
  ["--set-aside", "set-aside", undefined],
])("a stopped node with a passphrase resumes a join with %s", async (flag, keys, value) => {
  const dataDir = newDir();
  const key = `stopped${flag}`;
  const old = await nodeOfTest(dataDir);
  await old.put("notes", key, "ours");
  await old.stop();
  await configSet(dataDir, "network.mdns", "false");
  await configSet(dataDir, "network.listen", "127.0.0.1:0");
  await setPassphrase(dataDirPaths(dataDir), "sesame");
  // an attempt that was interrupted after it had used up the ticket
  const ticket = await newTicket();
  const { config } = await readConfig(dataDir);
  await admitSuccessor({ paths: dataDirPaths(dataDir), config, openNode }, { ticket });
  const { code, out } = await runPiped(["join", ticket, flag, "--json"], dataDir);
  expect([code, JSON.parse(out)]).toMatchObject([0, { keys, network: host.info.network }]);
  expect(readFileSync(join(dataDir, "identity.key"), "utf8")).toMatch(/^coterie-encrypted/);
  const node = await nodeOfTest(dataDir);
  await node.untilInSync(25_000);
  await until("it has the key", async () => (await node.get("notes", key)) === value);
  expect(await node.get("default", "both")).toBe("theirs");
});

test("a switch that is interrupted after any file leaves one whole node, and keeps the other", async () => {
  const ticket = await newTicket();
  const moves = [
    ...["network.json", "identity.key", "root.key", "bootstrap.json"].map((file) => [
      file,
      `leaving/${file}`,
    ]),
    ["leaving", "left/old"],
    ...["bootstrap.json", "identity.key", "network.json"].map((file) => [`joining/${file}`, file]),
  ];
  for (let done = 0; done <= moves.length; done++) {
    const paths = dataDirPaths(newDir());
    const old = (await ensureNode({ dataDir: paths.root })).node.identity.peer;
    const next = (await joinNode({ dataDir: paths.joining, ticket })).peerId;
    const left = { name: "old", keptIn: join(paths.left, "old") };
    await writePrevious(dataDirPaths(paths.joining).joined, { left, keys: "bring" });
    for (const folder of [paths.leaving, paths.left]) mkdirSync(folder, { mode: 0o700 });
    for (const [from, to] of moves.slice(0, done)) {
      renameSync(join(paths.root, from!), join(paths.root, to!));
    }
    const { node } = await ensureNode({ dataDir: paths.root, create: false });
    expect(node.identity.peer).toBe(done === 0 ? old : next);
    if (done === 0) continue;
    expect(readdirSync(paths.left)).toEqual([basename(left.keptIn)]);
    expect((await loadNode(left.keptIn)).identity.peer).toBe(old);
    if (done < moves.length) expect(existsSync(paths.joined)).toBe(true);
  }
});

test("the ticket stays on a terminal of 80x24, with or without the QR code", async () => {
  const { out, err } = await runOnTerminal(["invite"], hostDir);
  expect(out).toMatch(/^coterie1\w+\n$/);
  expect(err).toContain("--qr");
  expect((await runOnTerminal(["invite", "--qr"], hostDir)).out).toMatch(/█[^]*\ncoterie1\w+\n$/);
});

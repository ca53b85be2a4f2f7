/** A laptop that reaches its server only through a proxy. The tests build on one another. */
import { once } from "node:events";
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { WebSocketServer } from "ws";
import { createClient } from "../../../../src/client/client.ts";
import { startLogOf } from "../../../../src/daemon/commands/start-log.ts";
import { controlSocketPath } from "../../../../src/host/data-dir/data-dir.ts";
import { hasModes } from "../../../../src/host/platform/files/private-files.ts";
import { certificate } from "../../../support/certificate.ts";
import { runOnTerminal, runPiped } from "../../../../harness/cli-terminal.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { type DaemonProcess, launchDaemon } from "../../../../harness/daemon-process.ts";
import { freePort } from "../../../support/free-port.ts";
import { needsLinux } from "../../../support/skipping.ts";

const folder = mkdtempSync(join(tmpdir(), "coterie-test-"));
const dataDir = join(folder, "laptop");
const soon = { timeout: 60_000, interval: 200 };
/** Answers whoever goes around the proxy. */
const portal = createServer((_request, response) => response.writeHead(511).end());
const proxy = createServer();
let refusedLogins = 0;
let server: DaemonProcess, proxyHost: string, url: string, ticket: string, serverPort: number;

async function listen(listener: Server): Promise<number> {
  await once(listener.listen(0, "127.0.0.1"), "listening");
  return (listener.address() as AddressInfo).port;
}

async function run(command: string, env?: Record<string, string>): Promise<string> {
  const words = command.split(" ");
  const { out, err } = await (env ? coterie(words, { dataDir, env }) : runPiped(words, dataDir));
  expect(out + err).not.toContain("s3cret");
  return out + err;
}

async function configure(name: string, value: string): Promise<void> {
  await run(`config set network.${name} ${value}`);
  expect(await run("config reload")).toContain(`network.${name}`);
}

beforeAll(async () => {
  proxyHost = `127.0.0.1:${await listen(proxy)}`;
  url = `ws://127.0.0.1:${await listen(portal)}/a/b`;
  const port = await freePort();
  serverPort = port;
  proxy.on("connect", ({ headers }, socket) => {
    const isKnown = headers["proxy-authorization"] === `Basic ${btoa("ann:s3cret")}`;
    socket.on("error", () => socket.destroy()).write(`HTTP/1.1 ${isKnown ? 200 : 407} -\r\n\r\n`);
    if (isKnown) pipeline(socket, connect(port, "127.0.0.1"), socket, () => socket.destroy());
    else socket.end();
    if (!isKnown) refusedLogins++;
  });
  const serverDir = join(folder, "server");
  const withoutTcp = ["listen=", "mdns=false", "portMapping=false", "rendezvousPort=false"];
  for (const setting of withoutTcp) await run(`config set network.${setting}`);
  for (const setting of [...withoutTcp, `websocket=${port}`, `announce=${url}`])
    await runPiped(["config", "set", `network.${setting}`], serverDir);
  const words = ["--name", "server"];
  server = await launchDaemon({ dataDir: serverDir, words, hasDefaultNetwork: true });
  ({ ticket } = await server.client.request("POST /v1/invite"));
});
afterAll(async () => {
  await run("down --now --timeout 60s");
  await server.kill();
  proxy.close();
  portal.close();
  rmSync(folder, { recursive: true });
});

test("doctor probes the node's own address", async () => {
  const { out } = await runPiped(["doctor", "--all"], server.info.dataDir);
  expect(out).toMatch(/warn\twebsocket\tthis node: .*511.*captive portal/);
  expect(out).toContain(`ok\tannounce\tannounces ${url}`);
});

test("doctor says ok only if the expected member answers", async () => {
  const port = await freePort();
  const other = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  onTestFinished(() => other.close());
  await once(
    other.on("connection", (socket) => socket.close()),
    "listening",
  );
  const ports = [port, (other.address() as AddressInfo).port, serverPort];
  const ownDir = join(folder, "own");
  const announce = ports.map((each) => `ws://127.0.0.1:${each}`).join();
  for (const setting of [`websocket=${port}`, `announce=${announce}`])
    await runPiped(["config", "set", `network.${setting}`], ownDir);
  await daemonOfTest({ dataDir: ownDir });
  const { out } = await runPiped(["doctor", "--all"], ownDir);
  expect(out.match(/^\w+\twebsocket\t.*/gm)).toEqual([
    expect.stringMatching(/^ok\t/),
    expect.stringMatching(/^warn\t.*the member is not what answers there/),
    expect.stringMatching(/^warn\t.*the member is not what answers there/),
  ]);
});

test("up --detach passes on the proxy, and a join that is stuck names the step", async () => {
  await run(`join ${ticket}`);
  await run("up --detach --log-level trace", { https_proxy: `bob:s3cret@${proxyHost}` });
  expect(await run("doctor")).toMatch(/warn\twebsocket\t.*407/);
  await expect.poll(() => run("status --check"), soon).toContain("407");
  expect(refusedLogins).toBe(1);
  expect(readFileSync(startLogOf(dataDir).file, "utf8")).toContain("the proxy refuses this node");
});

test("doctor notices the shell's proxy, and restart passes it on", async () => {
  const env = { HTTPS_PROXY: `http://ann:s3cret@${proxyHost}` };
  expect(await run("doctor", env)).toContain("this shell has HTTPS_PROXY");
  await run("restart --now", env);
  await expect.poll(() => run("peers"), soon).toMatch(/server\t.*\twebsocket\t/);
  const report = await run("doctor --all", env);
  expect(report).toContain(`server: ${url} accepts WebSockets through the proxy`);
  expect(report).not.toContain("this shell");
});

test("restart passes on NODE_EXTRA_CA_CERTS, and keeps the proxy", async (context) => {
  needsLinux(context);
  const path = join(folder, "ca.pem");
  writeFileSync(path, certificate);
  await run("restart --now", { NODE_EXTRA_CA_CERTS: path });
  await run("restart --now", {}); // The system shows only the variables that a process started with.
  const pid = readFileSync(join(dataDir, "lock.pid"), "utf8").trim();
  const variables = readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
  expect(variables).toContain(`NODE_EXTRA_CA_CERTS=${path}`);
  await expect.poll(() => run("peers"), soon).toMatch(/server\t.*\twebsocket\t/);
});

test("peers, ping and status show the path", async () => {
  for (const command of ["peers", "ping server -c 1", "status"])
    await expect.poll(() => run(command), soon).toMatch(new RegExp(`websocket.*${proxyHost}`, "i"));
  expect((await runOnTerminal(["status"], dataDir)).out).toContain("ws + proxy");
  expect(JSON.parse(await run("peers --json")).peers).toMatchObject([
    { path: "direct", transport: "websocket" },
  ]);
});

test("the API dials URLs", async () => {
  const client = createClient(controlSocketPath(dataDir));
  const dial = (address: string) =>
    client.request("POST /v1/dial", { json: { addresses: [address] } });
  for (const address of [url, `${url}/p2p/${server.info.peerId}`]) await dial(address);
  await expect(dial(`${url}?a`)).rejects.toMatchObject({ code: "BAD_REQUEST" });
});

test("network.proxy applies on a reload, and its password stays in the file", async () => {
  await configure("proxy", `http://ann:s3cret2@${proxyHost}`);
  expect(await run("doctor")).toMatch(/warn\twebsocket\t.*407/);
  for (const command of ["config show --json", "config get network.proxy"])
    expect(await run(command)).toContain("ann:***@");
  const log = () => readFileSync(startLogOf(dataDir).file, "utf8");
  await expect.poll(log, soon).toContain("ann:***@");
  expect(log()).not.toContain("s3cret");
  expect(await run("doctor")).not.toContain("chmod 600");
  chmodSync(join(dataDir, "config.toml"), 0o644);
  expect((await run("doctor")).includes("chmod 600")).toBe(hasModes);
});

test("doctor notices an announcement without a listener, and the reverse", async () => {
  await configure("announce", url);
  expect(await run("doctor")).toContain("network.announce has changed since the daemon started");
  await run("restart --now", {});
  expect(await run("doctor")).toContain("network.websocket is off");
  await configure("websocket", String(await freePort()));
  await configure("announce", "");
  await run("restart --now", {});
  expect(await run("doctor")).toContain("no WebSocket address is announced");
});

/** The services of several nodes with real programs and ports, over tunnels in memory. */
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { ErrorCode } from "../../../../src/core/errors.ts";
import { serviceLimits } from "../../../../src/features/programs/services/limits.ts";
import type { Services } from "../../../../src/features/programs/services/services.ts";
import { codedError } from "../../../support/coded-error.ts";
import { tagMember } from "../../../../src/features/network/members/ranks.ts";
import { until } from "../../../../harness/daemon-process.ts";
import {
  forwardStatus,
  listServices,
  serviceStatus,
  servicesSummary,
} from "../../../../src/features/programs/services/status.ts";
import { Cluster } from "./cluster.ts";
import { dial, echo, tcpProgram } from "./fixture.ts";
import { needsUnix } from "../../../support/skipping.ts";

/** One provider (node 0) of an echo and one node that forwards to it (node 1). */
async function pair(allow: readonly string[]) {
  const cluster = await Cluster.start();
  const program = await tcpProgram(echo);
  const [provider, user] = [await cluster.services(0), await cluster.services(1)];
  await provider.expose("echo", { tcp: program.address, allow: [...allow] });
  const { listen } = forwardStatus(await user.forward("echo", { listen: "127.0.0.1:0" }));
  return { cluster, program, provider, user, listen };
}

test("bytes go both ways and each half closes on its own", async () => {
  const { listen, provider, user } = await pair(["node-1"]);
  const client = await dial(listen);
  client.end("hello"); // only our half
  await once(client, "end");
  expect(client.received).toBe("hello");
  await until("it is counted", () => serviceStatus(provider, "echo").exposed?.open === 0);
  expect(serviceStatus(provider, "echo").exposed).toMatchObject({
    tunnels: 1,
    bytesIn: 5,
    bytesOut: 5,
  });
  expect(serviceStatus(user, "echo").providers).toMatchObject([
    { requests: 1, failures: 0, up: true },
  ]);
});

test("an answer that takes its time after the client ended its half arrives", async () => {
  const cluster = await Cluster.start();
  const program = await tcpProgram((socket) => {
    socket.resume().on("end", () => setTimeout(() => socket.end("at last"), 50));
  });
  const [provider, user] = [await cluster.services(0), await cluster.services(1)];
  await provider.expose("slow", { tcp: program.address, allow: ["all"] });
  const { listen } = forwardStatus(await user.forward("slow", { listen: "127.0.0.1:0" }));
  const client = await dial(listen);
  client.end("question");
  await until("it ended", () => client.over);
  expect(client.received).toBe("at last");
});

test("a slow reader holds the sender back instead of filling memory", async () => {
  const cluster = await Cluster.start();
  let sent = 0;
  const program = await tcpProgram((socket) => {
    const chunk = Buffer.alloc(64 * 1024);
    const more = (): void => {
      while (sent < 64e6 && socket.write(chunk)) sent += chunk.length;
    };
    socket.on("drain", more);
    more();
  });
  const [provider, user] = [await cluster.services(0), await cluster.services(1)];
  await provider.expose("flood", { tcp: program.address, allow: ["all"] });
  const { listen } = forwardStatus(await user.forward("flood", { listen: "127.0.0.1:0" }));
  const client = await dial(listen);
  client.pause();
  let before = -1;
  await until("the sender waits", () => {
    const waits = sent === before && sent > 0;
    before = sent;
    return waits;
  });
  expect(sent).toBeLessThan(48e6); // sockets' buffers and ours, but not all
  client.destroy();
});

test.each([
  ["nobody is allowed", []],
  ["another is allowed", ["node-2"]],
  ["another tag is allowed", ["tag:role=app"]],
  ["any value of another tag is allowed", ["tag:role"]],
])("a member does not reach the target when %s", async (_what, allow) => {
  const { listen, program, provider } = await pair(allow);
  const client = await dial(listen);
  client.write("let me in");
  await until("it is refused", () => client.over);
  expect(client.received).toBe("");
  expect(program.seen).toEqual({ connections: 0, bytes: 0 });
  expect(serviceStatus(provider, "echo").exposed).toMatchObject({ refused: 1, tunnels: 0 });
});

test("a label that a member gave itself opens nothing, a tag does", async () => {
  const { cluster, listen, program } = await pair(["tag:role=app"]);
  await cluster.nodes[1]!.membership.setLabels({ role: "app" });
  const refused = await dial(listen);
  await until("it is refused", () => refused.over);
  expect(program.seen.connections).toBe(0);
  await tag(cluster, "role=app");
  const client = await dial(listen);
  client.end("hello");
  await until("it is answered", () => client.received === "hello");
});

test("a node's own programs are judged by the same list", async () => {
  const { provider, program } = await pair(["node-1"]);
  const { listen } = forwardStatus(await provider.forward("echo", { listen: "127.0.0.1:0" }));
  const client = await dial(listen);
  await until("it is refused", () => client.over);
  expect(program.seen.connections).toBe(0);
  await provider.expose("echo", { tcp: program.address, allow: ["node-0", "node-1"] });
  const again = await dial(listen);
  again.write("mine");
  await until("it answers", () => again.received === "mine");
});

type Made = Awaited<ReturnType<typeof pair>>;

/** An owner gives a tag to the second node. */
async function tag(cluster: Cluster, text: string): Promise<void> {
  await tagMember(cluster.nodes[0]!, { member: cluster.peer(1), tags: [text] });
}

test.each<[string, string[], (made: Made) => unknown]>([
  ["it is removed", ["all"], ({ provider }) => provider.withdraw("echo")],
  [
    "its list changes",
    ["all"],
    ({ provider, program }) => provider.expose("echo", { tcp: program.address, allow: ["node-2"] }),
  ],
  ["the member loses the tag", ["tag:role=app"], ({ cluster }) => tag(cluster, "role=guest")],
  [
    "the member is kept out, of which nobody tells",
    ["all"],
    ({ cluster }) => void cluster.banned.add(cluster.peer(1)),
  ],
])("an open stream is cut when %s", async (_what, allow, revoke) => {
  const made = await pair([]);
  await tag(made.cluster, "role=app");
  await made.provider.expose("echo", { tcp: made.program.address, allow });
  const client = await dial(made.listen);
  client.write("hello");
  await until("the stream is open", () => client.received === "hello");
  await Promise.all([revoke(made), until("it is cut", () => client.over)]);
});

test("a member loses access at once, though the new list cannot be saved", async () => {
  const { cluster, provider, program, listen } = await pair(["all"]);
  const path = cluster.nodes[0]!.paths.services;
  rmSync(path);
  mkdirSync(path); // no file can replace it
  const expose = () => provider.expose("echo", { tcp: program.address, allow: [] });
  await codedError(expose, "BAD_DATA_DIR");
  expect(serviceStatus(provider, "echo").exposed?.allow).toEqual([]);
  const client = await dial(listen);
  await until("it is refused", () => client.over);
  expect(program.seen.connections).toBe(0);
});

test("changing one service leaves the streams of another alone", async () => {
  const { provider, user, program, listen } = await pair(["all"]);
  const other = await tcpProgram(echo);
  await provider.expose("other", { tcp: other.address, allow: ["all"] });
  const client = await dial(listen);
  client.write("one");
  await until("it is open", () => client.received === "one");
  await provider.expose("other", { tcp: program.address, allow: [] });
  await provider.withdraw("other", 0);
  client.write(" two");
  await until("it goes on", () => client.received === "one two");
  expect(listServices(user).services.map(({ name }) => name)).toEqual(["echo"]);
});

test("a service that is taken back lets open streams end, and nobody in meanwhile", async () => {
  const { provider, listen } = await pair(["all"]);
  const client = await dial(listen);
  client.write("a");
  await until("it is open", () => client.received === "a");
  const gone = provider.withdraw("echo", 5_000);
  const late = await dial(listen);
  await until("a late one is turned away", () => late.over);
  client.end("b");
  await once(client, "end");
  await gone;
  expect(client.received).toBe("ab");
});

test("a provider that dies or accepts and never answers is passed over", async () => {
  const cluster = await Cluster.start();
  const program = await tcpProgram(echo);
  const [one, two, user] = [
    await cluster.services(0),
    await cluster.services(1),
    await cluster.services(2),
  ];
  for (const each of [one, two])
    await each.expose("echo", { tcp: program.address, allow: ["all"], pool: true });
  const { listen } = forwardStatus(await user.forward("echo", { listen: "127.0.0.1:0" }));
  const answered = async (): Promise<void> => {
    const client = await dial(listen);
    client.write("x");
    await until("it answers", () => client.received === "x");
  };
  cluster.crash(0);
  for (let n = 0; n < 2; n++) await answered();
  cluster.handlers.set(cluster.peer(0), () => undefined); // accepts tunnels and never answers
  for (let n = 0; n < 2; n++) await answered();
  expect(serviceStatus(user, "echo").providers[1]).toMatchObject({ failures: 0 });
  expect(serviceStatus(user, "echo").providers.at(0)?.failures).toBeGreaterThan(0);
});

test("a distant provider is waited for if it is the only one, and passed over otherwise", async () => {
  const { cluster, provider, listen } = await pair(["all"]);
  const distant = cluster.peer(0);
  cluster.openingMs.set(distant, serviceLimits.tunnelAttemptMs + 200);
  const client = await dial(listen);
  client.end("hello");
  await once(client, "end");
  expect(client.received).toBe("hello");

  const near = await tcpProgram((socket) => socket.end("near"));
  await (
    await cluster.services(2)
  ).expose("echo", { tcp: near.address, allow: ["all"], pool: true });
  cluster.openingMs.set(distant, 60_000);
  const others = await Promise.all([dial(listen), dial(listen)]);
  await until("both reach the near one", () => others.every(({ received }) => received === "near"));
  expect(serviceStatus(provider, "echo").exposed?.tunnels).toBe(1);
});

test("what runs is kept over a restart, ports included", async () => {
  const { cluster, provider, user, listen } = await pair(["tag:role=app", "node-1"]);
  await Promise.all([provider.stop(), user.stop()]);
  const [again, userAgain] = [await cluster.services(0), await cluster.services(1)];
  expect(serviceStatus(again, "echo").exposed).toMatchObject({
    allow: ["tag:role=app", cluster.peer(1)],
  });
  expect(serviceStatus(userAgain, "echo").forwards).toMatchObject([{ listen, problem: null }]);
  const client = await dial(listen);
  client.write("still here");
  await until("it answers", () => client.received === "still here");
});

test("a file that cannot be read exposes nothing and is not written over", async () => {
  const cluster = await Cluster.start();
  const path = cluster.nodes[0]!.paths.services;
  writeFileSync(path, '{"version":1,"exposures":[{"name":"x","allow":["everybody"', {
    mode: 0o600,
  });
  const services = await cluster.services(0);
  expect(servicesSummary(services)).toMatchObject({ exposed: 0, problems: [expect.any(String)] });
  const expose = () => services.expose("x", { tcp: "127.0.0.1:1", allow: ["all"] });
  await codedError(expose, "BAD_DATA_DIR");
  expect(readFileSync(path, "utf8")).toContain("everybody");
});

test.each<[string, ErrorCode, (services: Services) => Promise<unknown>]>([
  ["another machine's port", "REFUSED", (x) => x.expose("x", { tcp: "192.0.2.1:80" })],
  ["a host name", "BAD_REQUEST", (x) => x.expose("x", { tcp: "example.org:80" })],
  ["no target", "BAD_REQUEST", (x) => x.expose("x", {})],
  ["two targets", "BAD_REQUEST", (x) => x.expose("x", { tcp: "127.0.0.1:80", unix: "/x" })],
  ["a relative socket", "BAD_REQUEST", (x) => x.expose("x", { unix: "relative.sock" })],
  ["a name that is no label", "BAD_REQUEST", (x) => x.expose("Not.A", { tcp: "127.0.0.1:80" })],
  [
    "an unknown member",
    "NOT_FOUND",
    (x) => x.expose("x", { tcp: "127.0.0.1:80", allow: ["stranger"] }),
  ],
  ["half a tag", "BAD_REQUEST", (x) => x.expose("x", { tcp: "127.0.0.1:80", allow: ["tag:=app"] })],
  [
    "an unknown check",
    "BAD_REQUEST",
    (x) => x.expose("x", { tcp: "127.0.0.1:80", health: "ping" }),
  ],
  ["a forward for others", "REFUSED", (x) => x.forward("x", { listen: "0.0.0.0:0" })],
  ["removing what is not exposed", "NOT_FOUND", (x) => x.withdraw("x")],
  ["removing no forward", "NOT_FOUND", (x) => x.unforward("x")],
])("%s is refused as %s, and nothing is kept of it", async (_what, code, ask) => {
  const cluster = await Cluster.start();
  const services = await cluster.services(0);
  await codedError(() => ask(services), code);
  expect(existsSync(cluster.nodes[0]!.paths.services)).toBe(false);
});

test.each<[string, (made: { target: Socket; client: Socket; provider: Services }) => unknown]>([
  ["the program behind it breaks off", ({ target }) => target.resetAndDestroy()],
  ["the client breaks off", ({ client }) => client.resetAndDestroy()],
  ["it is no longer allowed", ({ provider }) => provider.withdraw("half", 0)],
])("what is cut short because %s does not look whole at either end", async (_what, cut) => {
  const cluster = await Cluster.start();
  const targets: (Socket & { failure?: Error })[] = [];
  const program = await tcpProgram((socket) => {
    targets.push(socket);
    socket.write("half of it");
    socket.on("error", (error) => Object.assign(socket, { failure: error }));
  });
  const [provider, user] = [await cluster.services(0), await cluster.services(1)];
  await provider.expose("half", { tcp: program.address, allow: ["all"] });
  const { listen } = forwardStatus(await user.forward("half", { listen: "127.0.0.1:0" }));
  const client = await dial(listen);
  client.write("so far");
  await until("half has come", () => client.received === "half of it" && program.seen.bytes === 6);
  const target = targets[0]!;
  const ends: string[] = [];
  for (const [name, socket] of Object.entries({ client, target })) {
    socket.on("end", () => ends.push(name));
  }
  await cut({ client, target, provider });
  await until("both are closed", () => client.closed && target.closed);
  expect(ends).toEqual([]);
});

test("a forward that is asked for again keeps its connections, and takes the new policy", async () => {
  const { user, listen } = await pair(["all"]);
  const client = await dial(listen);
  client.write("one ");
  await until("it is open", () => client.received === "one ");
  expect(forwardStatus(await user.forward("echo", { listen, policy: "hash" }))).toMatchObject({
    policy: "hash",
  });
  client.write("two");
  await until("it goes on", () => client.received === "one two");
});

test("a port that is taken is told to whoever asks, and waited for after a restart", async () => {
  const { cluster, user, listen } = await pair(["all"]);
  await codedError(() => user.forward("other", { listen }), "CONFLICT");
  await user.stop();
  const [, port] = listen.split(":");
  const squatter = createServer().listen(Number(port), "127.0.0.1");
  await once(squatter, "listening");
  onTestFinished(() => void squatter.close());
  const again = await cluster.services(1);
  expect(servicesSummary(again).problems).toEqual([expect.stringContaining(listen)]);
  // asking again loses it no more than waiting does
  await codedError(() => again.forward("echo", { listen }), "CONFLICT");
  expect(servicesSummary(again).forwards).toBe(1);
});

test("a target that fails its checks is withdrawn, and comes back", async () => {
  needsUnix("sockets");
  const cluster = await Cluster.start();
  const folder = mkdtempSync(join(tmpdir(), "coterie-test-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const path = join(folder, "program.sock");
  const [provider, user] = [await cluster.services(0), await cluster.services(1)];
  await provider.expose("checked", { unix: path, allow: ["all"], health: "tcp" });
  const isUp = (): boolean => serviceStatus(user, "checked").providers[0]?.up === true;
  await until("others see that it is unwell", () => !isUp());
  const program = createServer(echo).listen(path);
  onTestFinished(() => void program.close());
  const beganMs = performance.now();
  await until("others see that it is well", isUp);
  // hysteresis: one good check is not enough
  expect(performance.now() - beganMs).toBeGreaterThan(serviceLimits.healthIntervalMs * 0.9);
}, 20_000);

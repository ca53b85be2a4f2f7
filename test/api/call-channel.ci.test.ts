/** Both ends of the call channel, against the real routes with handlers that the tests hold back. */
import { once } from "node:events";
import { createServer } from "node:http";
import { connect as connectSocket, Socket } from "node:net";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { CallChannel } from "../../src/api/client/call-channel.ts";
import {
  callBytesMax,
  callsPath,
  callsProtocol,
  encodeFrame,
  type Frame,
  FrameReader,
} from "../../src/api/client/call-frames.ts";
import { apiLimits } from "../../src/api/limits.ts";
import { jsonReply } from "../../src/api/reply.ts";
import type { Route, RouteName } from "../../src/api/route.ts";
import type { Client } from "../../src/client/client.ts";
import { connect } from "../../src/client/connect.ts";
import type { CoterieError } from "../../src/core/errors.ts";
import { limits } from "../../src/core/limits.ts";
import type { Clock } from "../../src/core/ports.ts";
import { endpointOf } from "../../src/host/platform/network/control-pipe.ts";
import { listenOnPrivateSocket } from "../../src/host/platform/network/control-socket.ts";
import { systemClock } from "../../src/host/system.ts";
import { ask, errorCode, hurriedClock, startFixture, until } from "../support/api-server.ts";
import { codedError } from "../support/coded-error.ts";
import { needsUnix } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const putRoute = "PUT /v1/kv/{ns}/{key}";
const getRoute = "GET /v1/kv/{ns}/{key}";
const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
const outcomeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.catch((error: CoterieError) => error.toBody());
const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "ok",
    (error: CoterieError) => error.code,
  );

async function start() {
  const deadlines = new Set<() => void>();
  const clock: Clock = {
    ...systemClock,
    after(delayMs, run) {
      if (delayMs !== limits.requestMsMax) return hurriedClock(2).after(delayMs, run);
      deadlines.add(run);
      return () => void deadlines.delete(run);
    },
  };
  /** Waits for the daemon to have a deadline, and lets it pass. */
  const passDeadline = async (): Promise<void> => {
    await until(() => deadlines.size === 1);
    for (const run of deadlines) run();
  };
  const fixture = await startFixture(clock);
  onTestFinished(() => fixture.close());
  /** Makes the route's calls wait until the test answers them. */
  const hold = (name: RouteName) => {
    const held: (Parameters<Route["handle"]>[0] & { answer(): void })[] = [];
    fixture.handlers.set(
      name,
      (request) =>
        new Promise((resolve) => held.push({ ...request, answer: () => resolve(jsonReply({})) })),
    );
    return held;
  };
  return { ...fixture, hold, deadlines, passDeadline, node: await connect(fixture.folder) };
}

function readFrames(socket: Socket, onFrame: (frame: Frame) => void): void {
  const reader = new FrameReader({ onBegun: () => undefined, onFrame });
  socket.on("data", (chunk: Buffer) => reader.push(chunk));
}

describe("a call on a channel", () => {
  test("has the result or the error that it has by HTTP", async () => {
    const { node, client } = await start();
    await node.put("app", "a/é", { text: "line\nbreak" });
    const at = { ns: "app", key: "a/é" };
    const text = (length: number) => ({ ...at, type: "text/plain", body: "x".repeat(length) });
    const names = { ns: "app", accept: "application/vnd.coterie.names+json" };
    const calls: ((client: Client) => Promise<unknown>)[] = [
      (each) => each.request(getRoute, at),
      (each) => each.request(getRoute, { ...at, key: "missing" }),
      (each) => each.request(getRoute, { ...at, key: "x".repeat(20_000) }),
      (each) => each.request("GET /v1/nothing/{ns}/{key}" as typeof getRoute, at),
      (each) => each.request(putRoute, { ...text(1), ns: "sys" }),
      (each) => each.request(putRoute, { ...text(1), type: "image/png" }),
      (each) => each.request(putRoute, text(limits.valueBytesMax + 1)),
      (each) => each.request(putRoute, text(callBytesMax)),
      (each) => each.request("DELETE /v1/kv/{ns}/{key}", text(1)),
      (each) => each.request("GET /v1/kv/{ns}", { ns: "app", query: { limit: 0 } }),
      (each) => each.request("GET /v1/export/{ns}" as typeof getRoute, { ns: "app" } as typeof at),
      (each) => each.request("GET /v1/kv/{ns}", names),
    ];
    const outcomes = await Promise.all(calls.map((call) => outcomeOf(call(node.client))));
    for (const [index, call] of calls.entries())
      expect(outcomes[index], String(call)).toEqual(await outcomeOf(call(client)));
  });

  test("starts in the order in which it was made, whatever its kind and size", async () => {
    const { node, handlers } = await start();
    const started: unknown[] = [];
    const routes = [
      putRoute,
      getRoute,
      "DELETE /v1/kv/{ns}/{key}",
      "POST /v1/log/{ns}/{key}",
      "POST /v1/counter/{ns}/{key}",
      "POST /v1/events/{topic}",
    ];
    for (const name of routes)
      handlers.set(name, (request) => {
        started.push(Number(Object.values(request.params).at(-1)));
        return jsonReply({ value: "0" });
      });
    const calls: ((key: string) => Promise<unknown>)[] = [
      (key) => node.put("app", key, new Uint8Array(limits.valueBytesMax)),
      (key) => node.get("app", key),
      (key) => node.appendToLog("app", key, "item"),
      (key) => node.delete("app", key),
      (key) => node.publish(key, { n: 1 }),
      (key) => node.addToCounter("app", key),
    ];
    await Promise.all(range(120).map((at) => calls[at % calls.length]!(`${at}`)));
    expect(started.splice(0)).toEqual(range(120));
    await Promise.all(range(2_000).map((at) => node.publish(`${at}`, at)));
    expect(started).toEqual(range(2_000));
  });

  test("sends the bytes that it was given, even if they change before it leaves", async () => {
    const { node } = await start();
    const bytes = Uint8Array.of(1, 2);
    const written = node.put("app", "k", bytes);
    bytes.fill(0);
    await written;
    expect(await node.get("app", "k")).toEqual(Uint8Array.of(1, 2));
  });

  test("ends alone at its deadline or signal, which its handler sees", async () => {
    const { node, hold } = await start();
    const held = hold(putRoute);
    const abort = new AbortController();
    const aborted = codeOf(node.put("app", "aborted", 1, { signal: abort.signal }));
    const late = codeOf(node.put("app", "late", 1, { timeoutMs: 20 }));
    const patient = codeOf(node.put("app", "patient", 1));
    expect(await node.get("app", "other")).toBeUndefined();
    abort.abort();
    await codedError(() => node.put("app", "never", 1, { signal: abort.signal }), "ABORTED");
    expect([await aborted, await late]).toEqual(["ABORTED", "TIMEOUT"]);
    await expect.poll(() => held.map(({ signal }) => signal.aborted)).toEqual([true, true, false]);
    held[2]!.answer();
    expect(await patient).toBe("ok");
  });

  test("ends at the daemon's deadline", async () => {
    const { node, hold, passDeadline } = await start();
    hold(putRoute);
    const late = codedError(() => node.put("app", "k", 1), "TIMEOUT");
    await passDeadline();
    expect((await late).message).toBe("timed out after 30 s");
  });

  test("waits while its kind has no place, holds up no other kind, and can leave the queue", async () => {
    const { node, hold } = await start();
    const places = apiLimits.openCallsOfKindMax;
    const held = hold(putRoute);
    const abort = new AbortController();
    const puts = range(places + 3).map((at) =>
      codeOf(node.put("app", `${at}`, 1, at === places ? { signal: abort.signal } : {})),
    );
    expect(await node.addToCounter("app", "n")).toBe(1);
    expect(held).toHaveLength(places);
    abort.abort();
    for (const call of held.splice(0)) call.answer();
    await until(() => held.length === 2);
    expect(held.map(({ params }) => params)).toMatchObject([{ key: "65" }, { key: "66" }]);
    for (const call of held) call.answer();
    expect((await Promise.all(puts)).filter((code) => code !== "ok")).toEqual(["ABORTED"]);
  });

  test("releases a lease while many others wait for it", async () => {
    const { node, hold } = await start();
    const leaseRoute = "/v1/councils/{council}/leases/{name}";
    const waiting = hold(`PUT ${leaseRoute}/waiters/{waiter}`);
    const released = hold(`DELETE ${leaseRoute}`);
    const lease = { council: "c", name: "n" };
    const calls = [
      ...range(apiLimits.openCallsOfKindMax).map((at) =>
        node.client.request(`PUT ${leaseRoute}/waiters/{waiter}`, { ...lease, waiter: `${at}` }),
      ),
      node.client.request(`DELETE ${leaseRoute}`, { ...lease, query: { token: "1" } }),
    ];
    await until(() => released.length === 1);
    for (const call of [...waiting, ...released]) call.answer();
    await Promise.all(calls);
  });

  test("waits at the limit of all open calls, instead of being refused", async () => {
    const { node, hold } = await start();
    const names = ["kv", "log", "set", "record", "counter"].map(
      (noun) => `GET /v1/${noun}/{ns}` as "GET /v1/kv/{ns}",
    );
    const held = names.map(hold);
    const calls = names.flatMap((name) =>
      range(apiLimits.openCallsOfKindMax).map(() => codeOf(node.client.request(name, { ns: "a" }))),
    );
    await until(() => held.flat().length === apiLimits.openCallsMax);
    for (const call of held.flat()) call.answer();
    await until(() => held.flat().length === calls.length);
    for (const call of held.flat()) call.answer();
    expect(new Set(await Promise.all(calls))).toEqual(new Set(["ok"]));
  });

  test("is finished by a daemon that drains or stops, and later writes are refused", async () => {
    const { node, hold, control } = await start();
    const held = hold(putRoute);
    const begun = codeOf(node.put("app", "k", 1));
    await until(() => held.length === 1);
    expect(control.drain()).toBe(1);
    await codedError(() => node.delete("app", "k"), "SHUTTING_DOWN");
    expect(await node.get("app", "k")).toBeUndefined();
    const stopped = control.stop();
    await codedError(() => node.put("app", "crossed the stop", 1), "NOT_RUNNING");
    held[0]!.answer();
    await stopped;
    expect([await begun, held.length]).toEqual(["ok", 1]);
  });

  test("is unknown if it outlasts the daemon's stop", async () => {
    const { node, hold, control } = await start();
    const held = hold(putRoute);
    const begun = codeOf(node.put("app", "k", 1));
    await until(() => held.length === 1);
    await control.stop();
    expect(await begun).toBe("UNKNOWN");
    await until(() => held[0]!.signal.aborted);
  });

  test("succeeds after its idle connection had to make room for others", async () => {
    const limit = vi.spyOn(apiLimits, "controlSocketsMax", "get").mockReturnValue(2 as never);
    onTestFinished(() => limit.mockRestore());
    const { node, folder, hold } = await start();
    const held = hold(putRoute);
    const busy = codeOf(node.put("app", "k", 1));
    await until(() => held.length === 1);
    await node.get("app", "k"); // This answer does not make the connection idle.
    const others = [await connect(folder), await connect(folder), await connect(folder)];
    for (const [at, other] of others.entries())
      expect(await other.addToCounter("app", "n")).toBe(at + 1);
    held[0]!.answer();
    expect(await busy).toBe("ok");
  });
});

describe("the daemon's end", () => {
  const upgrade = { connection: "upgrade", upgrade: callsProtocol };
  const callOf = (id: number, method = "GET", body = ""): Buffer =>
    encodeFrame(id, JSON.stringify([method, "/v1/kv/app/k", "text/plain", null]), body);
  const errorOf = (frame: Frame): unknown =>
    frame.head === "error" && JSON.parse(frame.body.toString()).error.code;

  async function open(socketPath: string): Promise<{ socket: Socket; answers: Frame[] }> {
    const socket = connectSocket(endpointOf(socketPath)).on("error", () => undefined);
    onTestFinished(() => void socket.destroy());
    const headers = `Host: localhost\r\nConnection: upgrade\r\nUpgrade: ${callsProtocol}`;
    socket.write(`GET ${callsPath} HTTP/1.1\r\n${headers}\r\n\r\n`);
    await once(socket, "data");
    const answers: Frame[] = [];
    readFrames(socket, (frame) => answers.push(frame));
    return { socket, answers };
  }

  test("refuses web pages, and treats other upgrades as ordinary requests", async () => {
    const { socketPath } = await start();
    const codeFor = async (headers: object, path = callsPath) =>
      errorCode(await ask(socketPath, "GET", path, { headers: { ...upgrade, ...headers } }));
    expect(await codeFor({ origin: "http://page.test" })).toBe("REFUSED");
    expect(await codeFor({ host: "page.test" })).toBe("REFUSED");
    expect(await codeFor({ upgrade: "coterie-calls/2" })).toBe("NO_ROUTE");
    expect(await codeFor({}, "/v1/kv/app/k")).toBe("NOT_FOUND");
  });

  test.each([
    ["a head that is not JSON", encodeFrame(1, "GET")],
    ["a head of other types", encodeFrame(1, '["GET",1]')],
    ["a head over the limit", encodeFrame(1, JSON.stringify(["GET", "/".repeat(20_000)]))],
    ["an id that does not rise", callOf(0)],
    ["a frame over the limit", encodeFrame(1, "[]", new Uint8Array(callBytesMax)).subarray(0, 20)],
  ])("closes the connection at %s, and starts nothing after it", async (_, frame) => {
    const { socketPath, hold, metrics } = await start();
    const held = hold(putRoute);
    const { socket } = await open(socketPath);
    socket.write(Buffer.concat([frame, callOf(2, "PUT", "v")]));
    await until(() => socket.closed);
    expect([held.length, metrics.read()["control.bad_http"]]).toEqual([0, 1]);
  });

  test("refuses calls beyond the limit, and aborts the others when the client leaves", async () => {
    const { socketPath, hold } = await start();
    const held = hold(getRoute);
    const { socket, answers } = await open(socketPath);
    socket.write(Buffer.concat(range(apiLimits.openCallsMax + 1).map((at) => callOf(at + 1))));
    await until(() => answers.length > 0);
    expect([answers.map(errorOf), held.length]).toEqual([["OVERLOADED"], apiLimits.openCallsMax]);
    socket.end();
    await until(() => held.every(({ signal }) => signal.aborted));
  });

  test("gives up on a call that does not arrive in time, and goes on after it", async () => {
    const { socketPath, hold, passDeadline } = await start();
    const held = hold(putRoute);
    const { socket, answers } = await open(socketPath);
    const put = callOf(1, "PUT", "value");
    socket.write(put.subarray(0, -1));
    await passDeadline();
    socket.write(Buffer.concat([put.subarray(-1), callOf(2)]));
    await until(() => answers.length === 2);
    expect([answers.map(errorOf), held.length]).toEqual([["TIMEOUT", "NOT_FOUND"], 0]);
  });

  test("keeps no deadline for a large call that it has answered", async () => {
    const { node, deadlines } = await start();
    await node.put("app", "k", new Uint8Array(limits.valueBytesMax));
    expect(deadlines.size).toBe(0);
  });

  test("starts no call after the one that it has named as its last", async () => {
    const { socketPath, hold, control } = await start();
    const held = hold(getRoute);
    const { socket, answers } = await open(socketPath);
    socket.write(callOf(1));
    await until(() => held.length === 1);
    const stopped = control.stop();
    await until(() => answers.length === 1);
    socket.write(Buffer.concat([callOf(2), encodeFrame(1, "")]));
    await stopped;
    expect(answers.map(({ id, head }) => `${id} ${head}`)).toEqual(["1 last", "1 error"]);
    expect(held).toHaveLength(1);
  });

  test("counts arriving calls against the memory for bodies, until their clients leave", async () => {
    const { socketPath, node } = await start();
    const begun = callOf(1, "PUT", "x".repeat(apiLimits.requestBodyBytesMax)).subarray(0, 20);
    const count = limits.controlBodyBytesMax / apiLimits.requestBodyBytesMax;
    const clients = await Promise.all(range(count).map(() => open(socketPath)));
    for (const { socket } of clients) socket.write(begun);
    const refusals = () => clients.flatMap(({ answers }) => answers.map(errorOf));
    await expect.poll(refusals).toEqual(["OVERLOADED"]);
    for (const { socket } of clients) socket.destroy();
    const large = new Uint8Array(apiLimits.requestBodyBytesMax);
    await expect.poll(() => codeOf(node.put("app", "k", large))).toBe("TOO_LARGE");
  });

  test("reads no calls while its answers are not read, and cuts that client off in time", async () => {
    const { socketPath, handlers, node, metrics, deadlines, passDeadline } = await start();
    let started = 0;
    handlers.set(getRoute, () => (started++, jsonReply("x".repeat(4_000_000))));
    const { socket, answers } = await open(socketPath);
    socket.pause().write(callOf(1));
    await until(() => started === 1);
    socket.write(callOf(2));
    await node.addToCounter("app", "n");
    expect(started).toBe(1);
    socket.resume();
    await until(() => answers.length === 2 && deadlines.size === 0);

    socket.pause().write(callOf(3));
    await passDeadline();
    socket.resume();
    await until(() => socket.closed);
    expect([answers.length, metrics.read()["control.cut_off"]]).toEqual([2, 1]);
  });
});

describe("the client's end", () => {
  /** A daemon that leaves all answers to the test. With `refusal`, it answers the upgrade with that status. */
  async function startDaemon(refusal?: () => number) {
    const path = join(temporaryFolder(), "s");
    const links: { socket: Socket; calls: Frame[]; reads: number }[] = [];
    const server = createServer((_, response) => response.writeHead(refusal!()).end());
    if (refusal === undefined)
      server.on("upgrade", (_, socket: Socket) => {
        const link = { socket, calls: [] as Frame[], reads: 0 };
        links.push(link);
        socket.write("HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: calls\r\n\r\n");
        socket.on("data", () => link.reads++).on("end", () => socket.destroy());
        readFrames(socket, (frame) => frame.head !== "" && link.calls.push(frame));
      });
    server.once("close", await listenOnPrivateSocket(server, path));
    onTestFinished(() => {
      for (const { socket } of links) socket.destroy();
      server.close();
    });
    const byHttp = vi.fn(async (_sent: unknown, _signal: AbortSignal) => Buffer.from("{}"));
    const channel = new CallChannel(() => path, byHttp);
    const call = (method: string, key: string, options = {}): Promise<string> =>
      codeOf(channel.request(`${method} /v1/kv/app/${key}` as RouteName, options));
    /** Resolves with the keys of a connection's calls, once it has that many. */
    const received = async (link: number, count: number): Promise<string[]> => {
      await until(() => links[link]?.calls.length === count);
      return links[link]!.calls.map(({ head }) => JSON.parse(head)[1].split("/").at(-1));
    };
    const answer = (link: number, id: number, head = ""): void =>
      void links[link]!.socket.write(encodeFrame(id, head, "{}"));
    return { server, links, byHttp, call, received, answer };
  }

  test("sends the calls of one turn in one write", async () => {
    const { links, call, received } = await startDaemon();
    for (const at of range(50)) void call("PUT", `${at}`);
    await received(0, 50);
    expect(links.map(({ reads }) => reads)).toEqual([1]);
  });

  test("after a lost connection, repeats a read once and a write never", async () => {
    const { links, call, received } = await startDaemon();
    const calls = [call("PUT", "write"), call("GET", "read")];
    await received(0, 2);
    links[0]!.socket.destroy();
    expect(await received(1, 1)).toEqual(["read"]);
    links[1]!.socket.destroy();
    expect(await Promise.all(calls)).toEqual(["UNKNOWN", "UNREACHABLE"]);
  });

  test("sends what the daemon says it has not started again, ahead of later calls", async () => {
    const { links, call, received, answer } = await startDaemon();
    const abort = new AbortController();
    const keys = range(apiLimits.openCallsOfKindMax + 2).map(String);
    const calls = keys.map((key) => call("PUT", key, key === "1" ? { signal: abort.signal } : {}));
    await received(0, apiLimits.openCallsOfKindMax);
    abort.abort();
    answer(0, 1, "last");
    expect(await received(1, keys.length - 3)).toEqual(keys.slice(2, -1));
    answer(0, 1);
    expect(await calls[0]).toBe("ok");
    await until(() => links[0]!.socket.closed);
  });

  test("sends a write that a closed connection did not take on a new one", async () => {
    needsUnix("sockets");
    const { links, call, received, answer } = await startDaemon();
    const first = call("PUT", "first");
    await received(0, 1);
    links[0]!.socket.destroy(); // The client writes before it can notice this.
    const second = call("PUT", "second");
    expect(await received(1, 1)).toEqual(["second"]);
    answer(1, 1);
    expect([await first, await second]).toEqual(["UNKNOWN", "ok"]);
  });

  test("does not report a write as unknown if the connection broke before it was sent", async () => {
    const { server, call } = await startDaemon();
    server.removeAllListeners("upgrade").on("upgrade", (_, socket: Socket) => socket.destroy());
    expect(await call("PUT", "k")).toBe("UNREACHABLE");
  });

  test("closes a silent connection, but only once its calls are answered", async () => {
    const timed = vi.spyOn(Socket.prototype, "setTimeout");
    onTestFinished(() => timed.mockRestore());
    const { links, call, received, answer } = await startDaemon();
    const slow = call("PUT", "slow");
    await received(0, 1);
    const socket = timed.mock.contexts.at(-1) as Socket;
    socket.emit("timeout");
    expect(socket.destroyed).toBe(false);
    answer(0, 1);
    expect(await slow).toBe("ok");
    socket.emit("timeout");
    await until(() => links[0]!.socket.closed);
  });

  test.each([
    ["keeps", "still has a call", false],
    ["closes", "has given up all calls", true],
  ])("%s a connection that the daemon does not read if the program %s", async (_, __, givesUp) => {
    const { links, call, received, answer } = await startDaemon();
    const [first, second] = [new AbortController(), new AbortController()];
    const small = call("PUT", "small", { signal: first.signal });
    await received(0, 1);
    const { socket } = links[0]!;
    socket.pause();
    void call("PUT", "large", { signal: second.signal, body: new Uint8Array(4_000_000) });
    await until(() => socket.readableLength > 0);
    second.abort();
    if (givesUp) first.abort();
    socket.resume();
    await until(() => socket.closed || links[0]!.calls.length === 2);
    expect(socket.closed).toBe(givesUp);
    if (!givesUp) answer(0, 1);
    expect(await small).toBe(givesUp ? "ABORTED" : "ok");
  });

  test("leaves no timer that would keep the program running after an answer", async () => {
    const { call } = await startDaemon(() => 404);
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    expect([await call("GET", "k"), vi.getTimerCount()]).toEqual(["ok", 0]);
  });

  test("refuses an answer over the limit, and reads on", async () => {
    const { links, call, received, answer } = await startDaemon();
    const calls = [call("GET", "large"), call("GET", "small")];
    await received(0, 2);
    links[0]!.socket.write(encodeFrame(1, "", new Uint8Array(64 * 1024 * 1024)));
    answer(0, 2);
    expect(await Promise.all(calls)).toEqual(["TOO_LARGE", "ok"]);
  });

  test.each([
    [404, 1],
    [503, 2],
  ])("uses HTTP after status %d, and asks %d times for two calls", async (status, times) => {
    const refusal = vi.fn(() => status);
    const { call, byHttp } = await startDaemon(refusal);
    expect([await call("PUT", "a"), await call("PUT", "b")]).toEqual(["ok", "ok"]);
    expect([byHttp.mock.calls.length, refusal.mock.calls.length]).toEqual([2, times]);
  });

  test("keeps a call's deadline when it turns to HTTP", async () => {
    const diverted = Promise.withResolvers<AbortSignal>();
    const { call, byHttp } = await startDaemon(() => {
      vi.advanceTimersByTime(900);
      return 404;
    });
    byHttp.mockImplementation((_, signal) => {
      diverted.resolve(signal);
      return new Promise(() => undefined);
    });
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const late = call("GET", "k", { timeoutMs: 1_000 });
    const signal = await diverted.promise;
    vi.advanceTimersByTime(100);
    expect([await late, signal.aborted]).toEqual(["TIMEOUT", true]);
  });
});

test("frames are read wherever their bytes are split", () => {
  const sent = [encodeFrame(1, "é", "body"), encodeFrame(2, ""), encodeFrame(3, "head", "ü")];
  const bytes = Buffer.concat(sent);
  for (let size = 1; size <= bytes.length; size++) {
    const read: Buffer[] = [];
    const reader = new FrameReader({
      onBegun: () => undefined,
      onFrame: ({ id, head, body }) => read.push(encodeFrame(id, head, body)),
    });
    for (let at = 0; at < bytes.length; at += size) reader.push(bytes.subarray(at, at + size));
    expect([read, reader.isBetweenFrames]).toEqual([sent, true]);
  }
});

import { jsonReply } from "../../src/api/reply.ts";
import { fork } from "node:child_process";
import { once } from "node:events";
import { existsSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TSchema } from "typebox";
import { Compile } from "typebox/schema";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import * as admin from "../../src/features/status/admin/schema.ts";
import { createClient } from "../../src/client/client.ts";
import { startApiServer } from "../../src/api/server.ts";
import { Status, Doctor } from "../../src/features/status/health/schema.ts";
import { systemClock } from "../../src/host/system.ts";
import { ask, errorCode, type Fixture, startFixture, until } from "../support/api-server.ts";
import { createFeatureContext } from "../support/feature-context.ts";
import { needsUnix } from "../support/skipping.ts";

let fixture: Fixture;
beforeEach(async () => {
  fixture = await startFixture();
});
afterEach(() => fixture.close());

const json = { "content-type": "application/json" };

describe("routes", () => {
  test("answer what the daemon says, in the shape of their schemas", async () => {
    const { client } = fixture;
    const answers: [TSchema, unknown][] = [
      [Status, await client.request("GET /v1/status")],
      [Doctor, await client.request("GET /v1/doctor")],
      [admin.ConfigView, await client.request("GET /v1/config")],
      [admin.ConfigReload, await client.request("POST /v1/config/reload")],
    ];
    for (const [shape, answer] of answers) {
      expect(Compile(shape).Errors(answer)).toEqual([true, []]);
    }
  });

  test("hand on what the client asks for", async () => {
    const shutdown = vi.fn<() => void>();
    const context = await createFeatureContext();
    Object.assign(context.daemon, { shutdown });
    await fixture.close();
    fixture = await startFixture(systemClock, context);
    await fixture.client.request("POST /v1/shutdown");
    expect(shutdown).toHaveBeenCalledOnce();
  });

  test.each([
    ["GET", "/", 404, "NO_ROUTE"],
    ["GET", "/v2/status", 404, "NO_ROUTE"],
    ["GET", "/v1/status/", 404, "NO_ROUTE"],
    ["GET", "http://localhost/v1/status", 404, "NO_ROUTE"],
    ["OPTIONS", "*", 404, "NO_ROUTE"],
    ["DELETE", "/v1/status", 405, "NO_ROUTE"],
    ["HEAD", "/v1/kv/n/k", 405, undefined],
    ["GET", "/v1/status?x=1", 400, "BAD_REQUEST"],
  ])("%s %s is refused", async (method, path, status, code) => {
    const answer = await ask(fixture.socketPath, method, path);
    expect(answer.status).toBe(status);
    if (code !== undefined) expect(errorCode(answer)).toBe(code);
  });

  test("a wrong method is told which ones there are", async () => {
    const answer = await ask(fixture.socketPath, "POST", "/v1/kv/n/k");
    expect(answer.headers["allow"]).toBe("GET, PUT, DELETE");
  });

  test("a body where none belongs, and a wrong one, are refused", async () => {
    const { socketPath } = fixture;
    const unwanted = await ask(socketPath, "POST", "/v1/invite", { headers: json, body: "{}" });
    expect(errorCode(unwanted)).toBe("BAD_REQUEST");
    const none = await ask(socketPath, "POST", "/v1/dial", {
      headers: json,
      body: '{"addresses":[]}',
    });
    expect(none.text).toContain("body/addresses must not have fewer than 1 items");
  });

  test("pages of browsers and other host names are refused", async () => {
    const refusals = [
      { origin: "http://localhost" },
      { origin: "null" },
      { host: "evil.example" },
      { host: "localhost.evil.example" },
      { host: "" },
    ];
    for (const headers of refusals) {
      const answer = await ask(fixture.socketPath, "GET", "/v1/status", { headers });
      expect([answer.status, errorCode(answer)]).toEqual([403, "REFUSED"]);
    }
    for (const host of ["localhost", "coterie", "localhost:80", "COTERIE"]) {
      const answer = await ask(fixture.socketPath, "GET", "/v1/status", { headers: { host } });
      expect(answer.status).toBe(200);
    }
  });

  test("an unexpected error becomes INTERNAL; its stack goes to the log and nowhere else", async () => {
    const peers = (): never => {
      throw new TypeError("peers is broken");
    };
    await fixture.close();
    fixture = await startFixture(systemClock, await createFeatureContext({ net: { peers } }));
    const answer = await ask(fixture.socketPath, "GET", "/v1/peers");
    expect(answer.status).toBe(500);
    expect(JSON.parse(answer.text)).toEqual({
      error: { code: "INTERNAL", message: "peers is broken" },
    });
    await until(() => fixture.metrics.read()["control.refused.INTERNAL"] === 1);
  });
});

describe("the socket", () => {
  test("is for its owner alone", () => {
    needsUnix("modes");
    expect(statSync(fixture.socketPath).mode & 0o777).toBe(0o600);
  });

  test("is for its owner alone under any mask of the process, which stays as it was", async () => {
    needsUnix("modes");
    const mask = process.umask(0);
    try {
      const other = await startFixture();
      const mode = statSync(other.socketPath).mode & 0o777;
      await other.close();
      expect([mode, process.umask()]).toEqual([0o600, 0]);
    } finally {
      process.umask(mask);
    }
  });

  test("is gone after stopping", async () => {
    await fixture.control.stop();
    expect(existsSync(fixture.socketPath)).toBe(false);
  });
});

function start(
  socketPath: string,
  warning?: () => string | undefined,
): ReturnType<typeof startApiServer> {
  const { context, metrics, routes } = fixture;
  return startApiServer({
    routes,
    socketPath,
    log: context.log,
    metrics,
    clock: systemClock,
    version: "0",
    ...(warning === undefined ? {} : { warning }),
  });
}

test("a warning of the node comes with answers to writes, and not to reads", async () => {
  const path = join(fixture.folder, "warning");
  const control = await start(path, () => "the clock is wrong");
  const warnings: string[] = [];
  const client = createClient(path, { onWarning: (text) => warnings.push(text) });
  await client.request("GET /v1/status");
  expect(warnings).toEqual([]);
  await client.request("PUT /v1/logs/level", { json: { level: "info" } });
  expect(warnings).toEqual(["the clock is wrong"]);
  await control.stop();
});

describe("a second start", () => {
  test("at the socket of a living daemon is refused and leaves that one alone", async () => {
    await expect(start(fixture.socketPath)).rejects.toMatchObject({ code: "ALREADY_RUNNING" });
    expect(await fixture.client.request("GET /v1/status")).toBeDefined();
  });

  test("removes the socket of a daemon that was killed", async () => {
    needsUnix("sockets");
    const path = join(fixture.folder, "dead.sock");
    const script = `require("node:net").createServer().listen(${JSON.stringify(path)}, () => process.send("up"))`;
    const child = fork("-e", [script], {
      execArgv: [],
      stdio: "ignore",
      execPath: process.execPath,
    });
    await once(child, "message");
    child.kill("SIGKILL");
    await once(child, "exit");
    expect(existsSync(path)).toBe(true);
    const control = await start(path);
    expect((await ask(path, "GET", "/v1/status")).status).toBe(200);
    await control.stop();
  });

  test("does not remove what is no socket", async () => {
    needsUnix("sockets");
    const path = join(fixture.folder, "file");
    writeFileSync(path, "precious");
    await expect(start(path)).rejects.toMatchObject({ code: "BAD_DATA_DIR" });
    const link = join(fixture.folder, "link");
    symlinkSync(path, link);
    await expect(start(link)).rejects.toMatchObject({ code: "BAD_DATA_DIR" });
    expect(existsSync(path)).toBe(true);
  });

  test("says what is wrong with a path it cannot use", async () => {
    needsUnix("sockets");
    const long = join(fixture.folder, "x".repeat(100));
    await expect(start(long)).rejects.toThrow("too long");
    const missing = join(fixture.folder, "missing", "control.sock");
    await expect(start(missing)).rejects.toMatchObject({ code: "BAD_DATA_DIR" });
  });
});

describe("stopping", () => {
  test("lets a request that is under way finish", async () => {
    let finish = (): void => undefined;
    fixture.handlers.set("GET /v1/doctor", async () => {
      await new Promise<void>((resolve) => (finish = resolve));
      return jsonReply({ checks: [] });
    });
    const asked = fixture.client.request("GET /v1/doctor");
    await until(() => fixture.metrics.read()["control.requests"] === 1);
    const stopped = fixture.control.stop();
    finish();
    expect(await asked).toEqual({ checks: [] });
    await stopped;
  });

  test("does not wait for one that never ends", async () => {
    fixture.handlers.set("GET /v1/doctor", () => new Promise(() => undefined));
    const asked = fixture.client.request("GET /v1/doctor");
    asked.catch(() => undefined);
    await until(() => fixture.metrics.read()["control.requests"] === 1);
    await fixture.control.stop();
    await expect(asked).rejects.toMatchObject({ code: "UNREACHABLE" });
  });

  test("answers the very request that asks for it", async () => {
    let stopped: Promise<void> | undefined;
    fixture.handlers.set("POST /v1/shutdown", () => {
      stopped = fixture.control.stop();
      return jsonReply({ ok: true });
    });
    await fixture.client.request("POST /v1/shutdown");
    await stopped;
    await expect(fixture.client.request("GET /v1/status")).rejects.toMatchObject({
      code: "NOT_RUNNING",
    });
  });

  test("can be asked for twice", async () => {
    await Promise.all([fixture.control.stop(), fixture.control.stop()]);
  });
});

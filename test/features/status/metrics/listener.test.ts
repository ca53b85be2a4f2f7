import { once } from "node:events";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { loadConfig } from "../../../../src/config/config.ts";
import { feature } from "../../../../src/features/status/metrics/index.ts";
import { createMetricsServer } from "../../../../src/features/status/metrics/listener.ts";
import type { Clock } from "../../../../src/core/ports.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { createFeatureContext } from "../../../support/feature-context.ts";
import { silentLog } from "../../../../harness/silent-log.ts";

async function startListener(collect: () => Promise<string>): Promise<string> {
  const server = createMetricsServer(collect, silentLog).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("the port serves the metrics, and nothing else", async () => {
  const base = await startListener(async () => "a 1\n");
  const page = await fetch(`${base}/metrics`);
  expect(page.headers.get("content-type")).toBe("text/plain; version=0.0.4; charset=utf-8");
  expect(await page.text()).toBe("a 1\n");
  expect(await (await fetch(`${base}/metrics?format=prometheus`)).text()).toBe("a 1\n");
  for (const path of ["/", "/v1/metrics", "/v1/status", "/metrics/"]) {
    expect((await fetch(base + path)).status).toBe(404);
  }
  expect((await fetch(`${base}/metrics`, { method: "POST" })).status).toBe(405);
});

test("a failure is answered, and the port goes on", async () => {
  const answers = [() => Promise.reject(new Error("broken")), async () => "a 1\n"];
  const base = await startListener(() => answers.shift()!());
  expect((await fetch(`${base}/metrics`)).status).toBe(500);
  expect((await fetch(`${base}/metrics`)).status).toBe(200);
});

test("a node whose port for metrics is taken runs, a problem names the port, and it opens once it is free", async () => {
  const other = createServer().listen(0, "127.0.0.1");
  await new Promise((resolve) => other.once("listening", resolve));
  const address = `127.0.0.1:${(other.address() as AddressInfo).port}`;
  const { config } = loadConfig({ env: {}, flags: { "metrics.listen": address } });
  let retry = (): void => undefined;
  const after: Clock["after"] = (_ms, run) => {
    retry = run;
    return () => undefined;
  };
  const context = await createFeatureContext({ config: () => config });
  onTestFinished(() => context.stop());
  const running = await feature.start({ ...context, clock: { ...systemClock, after } });
  onTestFinished(() => running.stop?.());
  expect(running.routes).toHaveLength(1);
  const message = expect.stringContaining(address) as string;
  expect(running.problems?.()).toMatchObject([{ code: "PORT_UNAVAILABLE", message }]);
  await new Promise((resolve) => void other.close(resolve));
  retry();
  await expect.poll(() => running.problems?.()).toEqual([]);
  expect((await fetch(`http://${address}/metrics`)).status).toBe(200);
});

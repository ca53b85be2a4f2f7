/** What the server of a page does over restarts. How it treats attackers is in test/features/status/ui/page-server.slow.test.ts. */
import { expect, onTestFinished, test } from "vitest";
import { jsonReply } from "../../src/api/reply.ts";
import { defineRoute } from "../../src/api/route.ts";
import { Ok } from "../../src/api/schema.ts";
import { CoterieError } from "../../src/core/errors.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { systemClock, systemRandom } from "../../src/host/system.ts";
import { PageServer, type SavedPage } from "../../src/pages/page-server.ts";
import { silentLog } from "../../harness/silent-log.ts";

const ping = defineRoute("GET /v1/ping", {
  summary: "Answer",
  response: { as: "json", schema: Ok },
  handle: () => jsonReply({ ok: true }),
});

function createServer(save: (page: SavedPage) => Promise<void>): PageServer {
  const server = new PageServer({
    clock: systemClock,
    random: systemRandom,
    log: silentLog,
    metrics: createMetrics(),
    folder: "ui",
    routes: () => [ping],
    save,
  });
  onTestFinished(() => server.stop());
  return server;
}

function openSession(url: URL): Promise<Response> {
  return fetch(new URL("session", url), {
    method: "POST",
    headers: { authorization: `Bearer ${url.hash.slice(1)}`, origin: url.origin },
  });
}

test("a page opens although the disk is full", async () => {
  const server = createServer(() => Promise.reject(new CoterieError("STORE_FULL", "it is full")));
  expect((await openSession(new URL(await server.createAddress()))).status).toBe(200);
});

test("the address and sessions outlast a restart, but sessions end if another program has the port", async () => {
  const saved: SavedPage[] = [];
  const save = async (page: SavedPage): Promise<void> => void saved.push(page);
  const before = createServer(save);
  const url = new URL(await before.createAddress());
  const opened = await openSession(url);
  const { session } = (await opened.json()) as { session: string };
  expect(JSON.stringify(saved)).not.toContain(session);
  const headers = { authorization: `Bearer ${session}`, connection: "close" };
  const status = async (): Promise<number> =>
    (await fetch(new URL("v1/ping", url), { headers })).status;
  expect(await status()).toBe(200);

  const rival = createServer(save);
  await expect(rival.resume(saved[0]!)).rejects.toThrow("EADDRINUSE");
  expect(saved[1]).toEqual({ ...saved[0], sessions: [] });
  const another = createServer(save);
  await expect(another.resume(saved[0]!)).rejects.toThrow("EADDRINUSE");
  expect(new URL(await another.createAddress()).port).not.toBe(url.port);

  await before.stop();
  expect((await rival.createAddress()).split("#")[0]).toBe(url.origin + url.pathname);
  expect(await status()).toBe(403);

  await rival.stop();
  await createServer(save).resume(saved[0]!);
  expect(await status()).toBe(200);
});

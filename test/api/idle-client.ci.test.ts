import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { apiLimits } from "../../src/api/limits.ts";
import { createClient } from "../../src/client/client.ts";
import { listenOnPrivateSocket } from "../../src/host/platform/network/control-socket.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

test("a client closes an idle connection, but not one that has waited longer for its reply", async () => {
  const path = join(temporaryFolder(), "s");
  const server = createServer({ keepAliveTimeout: apiLimits.controlKeepAliveMs });
  server.once("close", await listenOnPrivateSocket(server, path));
  onTestFinished(() => server.close().closeAllConnections());
  const client = createClient(path);

  const slow = client.request("GET /v1/status");
  const [, slowResponse] = await once(server, "request");
  const quick = client.request("GET /v1/status");
  const [{ socket }, quickResponse] = await once(server, "request");
  quickResponse.end("{}");
  await quick;

  await expect.poll(() => socket.closed).toBe(true);
  slowResponse.end('{"name":"late"}');
  expect(await slow).toEqual({ name: "late" });
});

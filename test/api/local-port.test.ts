import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { LocalPort } from "../../src/api/local-port.ts";
import { systemClock } from "../../src/host/system.ts";
import { codedError } from "../support/coded-error.ts";
import { silentLog } from "../../harness/silent-log.ts";

test("attempts to listen on a port that is in use leave nothing behind", async () => {
  const other = createServer().listen(0, "127.0.0.1");
  await once(other, "listening");
  const { port } = other.address() as AddressInfo;
  const server = createServer();
  const context = { clock: systemClock, log: silentLog };
  const local = new LocalPort(server, { host: "127.0.0.1", port }, context);
  for (let attempt = 0; attempt < 3; attempt++) await codedError(() => local.listen(), "CONFLICT");
  other.close();
  await once(other, "close");
  await local.listen();
  onTestFinished(() => local.close());
  expect([server.listenerCount("listening"), server.listenerCount("error")]).toEqual([0, 1]);
});

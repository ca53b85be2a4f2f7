import dns from "node:dns";
import { createServer } from "node:net";
import { afterEach, expect, test, vi } from "vitest";
import { resolveNames } from "../../../src/net/discovery/resolve-names.ts";
import { probeAddress } from "../../../src/net/paths/tcp-probe.ts";
import { connectWeb } from "../../../src/net/web/connect.ts";
import { serve, webSocketServer } from "../web/mock-servers.ts";

afterEach(() => void vi.restoreAllMocks());

/** Returns the lookups so far. Each ends when it is called. */
function slowNameServer() {
  const lookups: ((address: string) => void)[] = [];
  vi.spyOn(dns, "lookup").mockImplementation(((_host: string, _options: object, found: any) => {
    lookups.push((address) => found(null, [{ address, family: 4 }]));
  }) as never);
  return lookups;
}

test("an answer that comes too late serves the next dials, of every kind", async () => {
  const [tcp, web] = [await serve(createServer()), await webSocketServer()];
  const lookups = slowNameServer();
  const address = `/dns/late.test/tcp/${tcp}`;
  const failures = await Promise.allSettled([resolveNames([address]), probeAddress(address)]);
  const reason = { message: "cannot resolve late.test: no answer from DNS" };
  expect(failures).toMatchObject([{ reason }, { reason }]);
  expect(lookups).toHaveLength(1);
  lookups[0]!("127.0.0.1");
  await expect.poll(() => resolveNames([address]).then(() => lookups.length)).toBe(2);

  await probeAddress(address);
  const url = new URL(`ws://late.test:${web.port}`);
  (await connectWeb(url, "none", new AbortController().signal)).websocket.terminate();
  expect(web.asked).toHaveLength(1);

  lookups[1]!("127.0.0.2");
  expect(await resolveNames([address])).toEqual([`/ip4/127.0.0.2/tcp/${tcp}`]);
});

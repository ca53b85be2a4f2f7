import { expect, onTestFinished, test, vi } from "vitest";
import { thinOutPings } from "../../../src/net/public-dht/fewer-pings.ts";
import type { HyperDht } from "../../../src/net/public-dht/hyperdht.ts";

test("only a recent answer from the same broker replaces a plain ping", async () => {
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const ping = vi.fn<HyperDht["ping"]>(async (to) => ({ to }));
  const dht = { ping } as unknown as HyperDht;
  const broker = { host: "broker", port: 1 };
  thinOutPings(dht);
  await dht.ping(broker);
  now.mockReturnValue(6_000);
  expect(await dht.ping(broker)).toEqual({ to: broker });
  expect(ping).toHaveBeenCalledTimes(1);

  await dht.ping({ ...broker, port: 2 });
  await dht.ping(broker, { retry: true });
  expect(ping).toHaveBeenCalledTimes(3);

  now.mockReturnValue(9_000);
  ping.mockRejectedValueOnce(new Error("timeout"));
  await expect(dht.ping(broker)).rejects.toThrow("timeout");
  await dht.ping(broker);
  expect(ping).toHaveBeenCalledTimes(5);
});

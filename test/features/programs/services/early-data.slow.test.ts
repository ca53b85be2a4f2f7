import { randomBytes } from "node:crypto";
import { expect, test, vi } from "vitest";
import { serviceLimits } from "../../../../src/features/programs/services/limits.ts";
import { forwardStatus, serviceStatus } from "../../../../src/features/programs/services/status.ts";
import { tunnelPurpose } from "../../../../src/features/programs/services/tunnel.ts";
import {
  encodeTunnelRequest,
  type TunnelChannel,
} from "../../../../src/features/programs/services/tunnel.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { Cluster } from "./cluster.ts";
import { dial, echo, tcpProgram } from "./fixture.ts";

/** Node 2 forwards to an echo. `seen.bytes` counts what it sends to node 0 after the request. */
async function forwarded(allow: string[]) {
  const cluster = await Cluster.start();
  const program = await tcpProgram(echo);
  const provide = async (index: number, rules: string[]) => {
    const provider = await cluster.services(index);
    await provider.expose("echo", { tcp: program.address, allow: rules, pool: true });
  };
  await provide(0, allow);
  const user = await cluster.services(2);
  const { listen } = forwardStatus(await user.forward("echo", { listen: "0" }));
  const seen = { bytes: 0 };
  const { bulk } = user.context.net;
  const open = bulk.open.bind(bulk);
  vi.spyOn(bulk, "open").mockImplementation(async (...options) => {
    const channel = await open(...options);
    if (options[1] !== tunnelPurpose) return channel;
    if (channel.peer !== cluster.peer(0)) return channel;
    seen.bytes -= encodeTunnelRequest("echo").length;
    const write = (chunk: Uint8Array) => {
      seen.bytes += chunk.length;
      return channel.write(chunk);
    };
    return { ...channel, write };
  });
  // Node 0 does not look at a tunnel until `answer` is called.
  const serve = cluster.handlers.get(cluster.peer(0))!;
  const held = Promise.withResolvers<TunnelChannel>();
  cluster.handlers.set(cluster.peer(0), held.resolve);
  const answer = async () => serve(await held.promise);
  return { program, provide, user, listen, seen, answer };
}

test.each([4, 1_000_000])(
  "the only provider is sent the start of %i bytes before it answers",
  async (size) => {
    const { listen, seen, answer, user } = await forwarded(["all"]);
    const client = await dial(listen);
    const text = randomBytes(size / 2).toString("hex");
    client.end(text);
    await until(
      "bytes are sent",
      () => seen.bytes >= Math.min(size, serviceLimits.tunnelEarlyBytes),
    );
    expect(seen.bytes).toBeLessThanOrEqual(2 * serviceLimits.tunnelEarlyBytes);
    await answer();
    await until("the echo has ended", () => client.over);
    expect(client.received === text).toBe(true);
    expect(serviceStatus(user, "echo").providers).toMatchObject([{ requests: 1, failures: 0 }]);
  },
);

test("refused bytes reach no program, even through a new provider, and the refusal is reported", async () => {
  const { listen, seen, answer, user, program, provide } = await forwarded([]);
  const warn = vi.spyOn(user.context.log, "warn");
  const client = await dial(listen);
  client.write("hello");
  await until("bytes are sent", () => seen.bytes === 5);
  await provide(1, ["all"]);
  await until("both are known", () => serviceStatus(user, "echo").providers.length === 2);
  await answer();
  await until("the client is cut off", () => client.over);
  expect(program.seen.bytes).toBe(0);
  expect(warn).toHaveBeenCalledWith("a connection could not be forwarded", {
    service: "echo",
    code: "REFUSED",
    reason: "it does not allow this member to use the service",
  });
  expect(serviceStatus(user, "echo").providers).toMatchObject([
    { requests: 1, failures: 1 },
    { requests: 0 },
  ]);
});

test("a provider is sent nothing before it answers while another could take over", async () => {
  const { listen, seen, answer, user, program, provide } = await forwarded(["all"]);
  await provide(1, ["all"]);
  await until("both are known", () => serviceStatus(user, "echo").providers.length === 2);
  const client = await dial(listen);
  client.end("hello");
  await until("the second provider has answered", () => client.received === "hello");
  await answer();
  expect([seen.bytes, program.seen.bytes]).toEqual([0, 5]);
});

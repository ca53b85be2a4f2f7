/** Members that do not keep to the rules, at the door of a provider. */
import { expect, test } from "vitest";
import { limits } from "../../../../src/core/limits.ts";
import { serviceLimits } from "../../../../src/features/programs/services/limits.ts";
import { parseServiceRecord } from "../../../../src/features/programs/services/registry.ts";
import {
  channelPair,
  encodeTunnelRequest,
  type TunnelChannel,
} from "../../../../src/features/programs/services/tunnel.ts";
import { registerEntry } from "../../../../src/crdt/register.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { servicesSummary } from "../../../../src/features/programs/services/status.ts";
import { Cluster } from "./cluster.ts";
import { echo, tcpProgram } from "./fixture.ts";

/** A provider whose service `echo` is open to all, and its door. */
async function provider() {
  const cluster = await Cluster.start();
  const program = await tcpProgram(echo);
  const services = await cluster.services(0);
  await services.expose("echo", { tcp: program.address, allow: ["all"] });
  const knock = (): TunnelChannel => {
    const [near, far] = channelPair(cluster.peer(1));
    cluster.handlers.get(cluster.peer(0))?.(far);
    return near;
  };
  return { program, services, knock };
}

/** All that comes back, and how it ends. */
async function answerTo(channel: TunnelChannel): Promise<{ bytes: number[]; lost: boolean }> {
  const bytes: number[] = [];
  try {
    for await (const chunk of channel.chunks) bytes.push(...chunk);
    return { bytes, lost: false };
  } catch {
    return { bytes, lost: true };
  }
}

const name = (...bytes: number[]): Uint8Array => Uint8Array.of(1, bytes.length, ...bytes);

test.each([
  ["of another version", Uint8Array.of(2, 4, 101, 99, 104, 111)],
  ["without a name", Uint8Array.of(1, 0)],
  ["with too long a name", Uint8Array.of(1, 255)],
  ["with a name that is not UTF-8", name(0xff, 0xfe)],
  ["with a path for a name", name(...Buffer.from("../echo"))],
  ["with capital letters", name(...Buffer.from("ECHO"))],
])("a first frame %s ends the tunnel, and no target hears of it", async (_what, frame) => {
  const { knock, program, services } = await provider();
  const channel = knock();
  await channel.write(frame);
  expect(await answerTo(channel)).toEqual({ bytes: [], lost: true });
  expect(program.seen.connections).toBe(0);
  await until("it is let go", () => servicesSummary(services).open === 0);
});

test("a first frame may come byte by byte, and what follows it is the target's", async () => {
  const { knock } = await provider();
  const channel = knock();
  for (const byte of [...encodeTunnelRequest("echo"), 7, 8])
    await channel.write(Uint8Array.of(byte));
  await channel.end();
  expect(await answerTo(channel)).toEqual({ bytes: [1, 0, 7, 8], lost: false });
});

test("a service that is not there is refused with a code of its own", async () => {
  const { knock } = await provider();
  const channel = knock();
  await channel.write(encodeTunnelRequest("other"));
  expect(await answerTo(channel)).toEqual({ bytes: [1, 1], lost: false });
});

test("a member that holds all tunnels to one service can still reach the others", async () => {
  const { knock, services, program } = await provider();
  await services.expose("other", { tcp: program.address, allow: ["all"] });
  const open = async (service: string): Promise<TunnelChannel> => {
    const channel = knock();
    await channel.write(encodeTunnelRequest(service));
    return channel;
  };
  const held = [];
  for (let index = 0; index < serviceLimits.tunnelsPerServiceMax; index++)
    held.push(await open("echo"));
  await until("all are open", () => program.seen.connections === held.length);
  const busy = await open("echo");
  expect(await answerTo(busy)).toEqual({ bytes: [1, 3], lost: false });
  const other = await open("other");
  await other.end();
  expect((await answerTo(other)).bytes).toEqual([1, 0]);
  for (const channel of held) channel.abort(new Error("done"));
  await until("all are let go", () => servicesSummary(services).open === 0);
  const channel = await open("echo");
  await channel.end();
  expect((await answerTo(channel)).bytes).toEqual([1, 0]);
});

test("a member cannot fill the memory of others with services", async () => {
  const cluster = await Cluster.start();
  const { registry } = await cluster.services(0);
  const value = { kind: "json", bytes: Buffer.from("{}") } as const;
  for (
    let first = 0;
    first < 2 * serviceLimits.servicesPerNodeMax;
    first += limits.batchEntriesMax
  ) {
    const entries = Array.from({ length: limits.batchEntriesMax }, (_, index) =>
      registerEntry(`members/${cluster.peer(1)}/services/s${first + index}`, value),
    );
    await cluster.nodes[1]!.node.write("sys", entries);
  }
  expect(registry.names()).toHaveLength(serviceLimits.servicesPerNodeMax);
});

test("what members say of services is read with care", () => {
  expect(parseServiceRecord(Buffer.from("{"))).toBeUndefined();
  expect(parseServiceRecord(Buffer.from("null"))).toBeUndefined();
  expect(parseServiceRecord(Buffer.from('{"weight":1e99,"http":"yes","up":0,"more":1}'))).toEqual({
    weight: 1,
    http: false,
    up: true,
  });
});

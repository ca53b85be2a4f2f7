import { join } from "node:path";
import { expect, test } from "vitest";
import type { NetworkKeys } from "../../src/core/ports.ts";
import { type Child, startChild } from "../support/child-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { node, testNetwork, until } from "./fixture.ts";

async function child(network: NetworkKeys, bootstrap: readonly string[]): Promise<Child> {
  const book = join(temporaryFolder(), "addresses.json");
  const started = startChild("net/net-child.ts", [
    network.id.toHex(),
    network.secret.toHex(),
    book,
    ...bootstrap,
  ]);
  await started.line((line) => line.startsWith("up "));
  return started;
}

test("a process ends after its node has stopped", async () => {
  const network = testNetwork("ends");
  const peer = await node(network);
  const started = await child(network, peer.addresses());
  await started.line((line) => line === "connected 1");
  started.say("stop");
  await started.line((line) => line.startsWith("stopped "));
  expect(await started.exited).toBe(0);
  await until("the peer knows", () => peer.connected().length === 0, 5_000);
});

test("a killed process is noticed immediately, a frozen one within 20 seconds", async () => {
  const network = testNetwork("frozen");
  const peer = await node(network);
  const killed = await child(network, peer.addresses());
  const frozen = await child(network, peer.addresses());
  await until("both are connected", () => peer.connected().length === 2);
  await killed.kill("SIGKILL");
  await until("the killed one is missed", () => peer.connected().length === 1, 5_000);
  process.kill(frozen.pid, "SIGSTOP");
  await until("the frozen one is missed", () => peer.connected().length === 0, 20_000);
  process.kill(frozen.pid, "SIGCONT");
  await until("it is back", () => peer.connected().length === 1, 10_000);
});

test("a node stops although its peer is frozen", async () => {
  const network = testNetwork("stop");
  const peer = await node(network);
  const frozen = await child(network, peer.addresses());
  await until("it is connected", () => peer.connected().length === 1);
  process.kill(frozen.pid, "SIGSTOP");
  await expect(peer.stop()).resolves.toBeUndefined();
});

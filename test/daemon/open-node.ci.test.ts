/** The library: nodes inside of a program that has a life of its own. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { connect, type FollowEvent, openNode, type OpenNode } from "../../src/index.ts";
import { systemClock } from "../../src/host/system.ts";
import { until } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import type { Feature } from "../../src/features/framework/feature.ts";
import { builtInFeatures } from "../../src/features/index.ts";

const settings = { "network.listen": "/ip4/127.0.0.1/tcp/0", "network.mdns": false };
const watched = ["SIGINT", "SIGTERM", "SIGHUP", "uncaughtException", "unhandledRejection"];
const listeners = (): number[] => watched.map((event) => process.listenerCount(event));

async function open(dataDir: string, ticket?: string): Promise<OpenNode> {
  const options = { dataDir, settings };
  const node = await openNode(ticket === undefined ? options : { ...options, ticket });
  onTestFinished(() => node.stop());
  return node;
}

test("two nodes in one process share a key, leave the process alone, and can be opened again", async () => {
  const folder = temporaryFolder();
  const before = listeners();
  const written = vi.spyOn(process.stderr, "write");
  const first = await open(join(folder, "first"));
  const { ticket } = await first.client.request("POST /v1/invite");
  const second = await open(join(folder, "second"), ticket);
  await first.put("default", "greeting", "hello");
  const events: FollowEvent[] = [];
  const following = (async () => {
    for await (const event of second.follow("default")) events.push(event);
  })();
  await until("the key arrives", () =>
    events.some((event) => event.kind === "put" && event.value === "hello"),
  );
  expect(listeners()).toEqual(before);

  await first.client.request("POST /v1/shutdown"); // as coterie down does
  await first.stop();
  await second.stop();
  await following; // ends with the node
  expect(written).not.toHaveBeenCalled();
  written.mockRestore();
  const again = await open(join(folder, "first"));
  expect(again.info).toMatchObject({ created: false, peerId: first.info.peerId });
});

test("a node that cannot start leaves nothing open", async () => {
  const dataDir = temporaryFolder();
  const wrong = { dataDir, settings: { ...settings, "network.bulkPort": -1 } };
  await expect(openNode(wrong)).rejects.toMatchObject({ code: "BAD_CONFIG" });
  const node = await open(dataDir);
  await expect(openNode({ dataDir })).rejects.toMatchObject({ code: "ALREADY_RUNNING" });
  const other = await connect({ dataDir });
  expect((await other.client.request("GET /v1/status")).peerId).toBe(node.info.peerId);
  await node.stop();
  await expect(connect({ dataDir })).rejects.toMatchObject({ code: "NOT_RUNNING" });
});

test("a node that has stopped leaves its process alone, also what it had planned for later", async () => {
  const folder = temporaryFolder();
  const input = join(folder, "input");
  writeFileSync(input, "1");
  const pending = new Set<() => void>();
  const { after } = systemClock;
  const timers = vi.spyOn(systemClock, "after").mockImplementation((delayMs, run) => {
    const cancel = after(delayMs, () => {
      pending.delete(run);
      run();
    });
    pending.add(run);
    return () => {
      pending.delete(run);
      cancel();
    };
  });
  onTestFinished(() => timers.mockRestore());
  const { client, stop } = await open(join(folder, "node"));
  const json = { jobs: [{ command: ["true"], inputs: [{ path: input }] }] };
  for await (const { id } of client.stream("POST /v1/jobs", { json })) {
    await client.request("DELETE /v1/jobs/{id}", { id });
  }
  expect(pending.size).toBeGreaterThan(0); // among them, the release of the input
  await stop();
  for (const run of Array.from(pending)) expect(run).not.toThrow();
});

test("a node that is stopped while it starts leaves nothing open", async () => {
  const dataDir = temporaryFolder();
  const features = builtInFeatures as Feature[];
  features.push({
    name: "impatient",
    async start({ clock, daemon }) {
      features.pop();
      daemon.shutdown(0);
      await clock.sleep(500);
      return {};
    },
  });
  const opening = openNode({ dataDir, settings });
  await expect(opening).rejects.toMatchObject({ code: "ABORTED" });
  await expect(connect({ dataDir })).rejects.toMatchObject({ code: "NOT_RUNNING" });
  await open(dataDir);
});

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { eventLimits } from "../../../../src/features/network/events/limits.ts";
import { UserEvents } from "../../../../src/features/network/events/user-events.ts";
import { Hooks } from "../../../../src/features/programs/hooks/hooks.ts";
import { until } from "../../../support/api-server.ts";
import { createFeatureContext } from "../../../support/feature-context.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

/** The hook fails until `repair`. */
async function startFailingHook() {
  needsUnix("sh");
  const folder = temporaryFolder();
  const context = await createFeatureContext();
  const api = new UserEvents(context);
  vi.spyOn(context.daemon, "features").mockReturnValue(new Map([["events", { api }]]));
  const command = ["sh", "-c", "test -e repaired && cat >> seen"];
  const request = { event: "event" as const, topic: "door", command, folder };
  const scene = {
    hooks: new Hooks(context),
    async publish(count: number) {
      for (let at = 0; at < count; at++) await api.publish("door", Buffer.from(`${at}`));
      await until(() => scene.hooks.list()[0]!.failures > 0);
    },
    async repair(batch = 1) {
      writeFileSync(join(folder, "repaired"), "");
      await scene.hooks.add({ ...request, batch });
    },
    async restart() {
      await scene.hooks.stop();
      scene.hooks = new Hooks(context);
      await scene.hooks.start();
    },
    seen() {
      const path = join(folder, "seen");
      const lines = existsSync(path) ? readFileSync(path, "utf8").split("\n").slice(0, -1) : [];
      return lines.map((line) => JSON.parse(line) as { data: string; missedAfter?: number });
    },
  };
  await scene.hooks.start();
  await scene.hooks.add(request);
  onTestFinished(() => scene.hooks.stop().then(() => context.stop()));
  return scene;
}

test("a failing hook that is added again still gets the messages that were waiting", async () => {
  const scene = await startFailingHook();
  await scene.publish(5);
  await scene.repair();
  await until(() => scene.seen().length === 5);
  expect(scene.seen().map(({ data }) => data)).toEqual(["0", "1", "2", "3", "4"]);
  expect(scene.hooks.problems).toEqual([]);
});

test("messages beyond the queue are reported to the command and in the status, until that is dismissed", async () => {
  const { queueBytesMax, queuedOverheadBytes } = eventLimits;
  Object.assign(eventLimits, { queueBytesMax: 4 * (queuedOverheadBytes + 1) });
  onTestFinished(() => void Object.assign(eventLimits, { queueBytesMax }));
  const scene = await startFailingHook();
  await scene.publish(7);
  await scene.repair(2);
  await until(() => scene.seen().length === 4);
  expect(scene.seen().map(({ missedAfter = 0 }) => missedAfter)).toEqual([0, 0, 0, 3]);
  expect(scene.hooks.list()).toMatchObject([{ missed: 3 }]);
  expect(scene.hooks.problems).toMatchObject([{ code: "HOOK_MISSED_EVENTS" }]);
  await scene.hooks.problems.at(-1)!.dismissal!.end();
  expect(scene.hooks.problems).toEqual([]);
});

test("messages that wait when the daemon stops are reported after its next start", async () => {
  const scene = await startFailingHook();
  await scene.publish(5);
  await scene.restart();
  expect(scene.hooks.problems.filter(({ dismissal }) => dismissal)).toMatchObject([
    { message: expect.stringContaining("5 messages") },
  ]);
  await scene.hooks.problems.at(-1)!.dismissal!.end();
  await scene.restart();
  expect(scene.hooks.problems.filter(({ dismissal }) => dismissal)).toEqual([]);
});

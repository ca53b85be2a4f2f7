import { existsSync, mkdirSync, readFileSync, renameSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { PeerId } from "../../../../src/core/ports.ts";
import { readPosition } from "../../../../src/features/programs/hooks/hook-runner.ts";
import { Hooks } from "../../../../src/features/programs/hooks/hooks.ts";
import { hookLimits } from "../../../../src/features/programs/hooks/limits.ts";
import type { HookEvent, HookRequest } from "../../../../src/features/programs/hooks/routes.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { registerEntry } from "../../../../src/crdt/register.ts";
import { testWriter } from "../../../../harness/state.ts";
import { messagesOf } from "../../../../src/features/framework/problem.ts";
import { hurriedClock, until } from "../../../support/api-server.ts";
import {
  createFeatureContext,
  grantTo,
  type TestContext,
} from "../../../support/feature-context.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { feature as admin } from "../../../../src/features/status/admin/index.ts";

type Scene = {
  readonly context: TestContext;
  readonly folder: string;
  /** Those of the running daemon. */
  hooks: Hooks;
  restart(): Promise<void>;
  put(key: string, value: string): Promise<unknown>;
  /** What hooks have written into a file of the folder, line by line. */
  lines(file: string): Record<string, unknown>[];
};

async function startScene(given: Parameters<typeof createFeatureContext>[0] = {}): Promise<Scene> {
  const context = await createFeatureContext(given);
  const folder = temporaryFolder();
  const open = async (): Promise<Hooks> => {
    const hooks = new Hooks(context);
    await hooks.start();
    return hooks;
  };
  const scene: Scene = {
    context,
    folder,
    hooks: await open(),
    restart: async () => {
      await scene.hooks.stop();
      scene.hooks = await open();
    },
    put: (key, value) => {
      const bytes = Buffer.from(value);
      return context.node.write("default", [registerEntry(key, { kind: "text", bytes })]);
    },
    lines: (file) => {
      const path = join(folder, file);
      const text = existsSync(path) ? readFileSync(path, "utf8") : "";
      return text
        .split("\n")
        .slice(0, -1)
        .map((line) => JSON.parse(line) as Record<string, unknown>);
    },
  };
  onTestFinished(async () => {
    await scene.hooks.stop();
    context.stop();
  });
  return scene;
}

function shell({ folder }: Scene, event: HookEvent, script: string): HookRequest {
  needsUnix("sh");
  return { event, command: ["sh", "-c", script], folder };
}

test("a hook that fails is reported, and gets the latest state when it is tried again", async () => {
  const scene = await startScene({ clock: hurriedClock(10) });
  const { hooks, lines, put } = scene;
  await put("before", "old");
  const hook = shell(scene, "change", "cat >> seen; test -e repaired");
  await hooks.add({ ...hook, prefix: "web/" });
  await put("other", "1");
  await put("web/port", "80");
  await until(() => lines("seen").length >= 2 && hooks.problems.length > 0);
  expect(messagesOf(hooks.problems)).toEqual(["hook change is failing: exit code 1"]);
  expect(hooks.problems).toMatchObject([{ code: "HOOK_FAILING", severity: "warning" }]);
  await put("web/port", "8080");
  writeFileSync(join(scene.folder, "repaired"), "");
  await until(() => lines("seen").at(-1)?.["value"] === "8080" && hooks.problems.length === 0);
  for (const event of lines("seen").slice(0, 2)) {
    expect(event).toMatchObject({ event: "change", key: "web/port", value: "80" });
  }
  expect(hooks.list()).toMatchObject([{ runs: lines("seen").length, failures: 0 }]);
});

test("changes made while the daemon is down are delivered, and confirmed ones are not repeated", async () => {
  const scene = await startScene();
  const { lines, put } = scene;
  await scene.hooks.add({ ...shell(scene, "change", "echo >> runs; cat >> seen"), batch: 10 });
  await put("a", "1");
  await until(() => scene.hooks.list()[0]!.lastRunMs !== null);
  await scene.hooks.stop();
  for (let n = 0; n < 25; n++) await put(`b${n}`, "2");
  await scene.restart();
  await until(() => lines("seen").length >= 26);
  await put("c", "3");
  await until(() => lines("seen").length >= 27);
  const keys = ["a", ...Array.from({ length: 25 }, (_, n) => `b${n}`), "c"];
  expect(lines("seen").map(({ key }) => key)).toEqual(keys);
  expect(readFileSync(join(scene.folder, "runs"), "utf8")).toHaveLength(1 + 3 + 1);
});

test("what other members choose reaches a command only as JSON on standard input", async () => {
  const scene = await startScene();
  const script = 'cat >> seen; env >> given; echo "$0 $*" >> given';
  await scene.hooks.add(shell(scene, "change", script));
  const hostile = '$(touch owned)\n"; touch owned #';
  await scene.put(hostile, hostile);
  await until(() => scene.hooks.list()[0]!.lastRunMs !== null);
  expect(scene.lines("seen")).toMatchObject([{ key: hostile, value: hostile }]);
  expect(readFileSync(join(scene.folder, "given"), "utf8")).not.toContain("owned");
  expect(existsSync(join(scene.folder, "owned"))).toBe(false);
});

test("a position moves past changes of other keys, so that a restart need not read them again", async () => {
  const scene = await startScene({ clock: hurriedClock(100) });
  const { context, hooks, put } = scene;
  await hooks.add({ ...shell(scene, "change", "exit 0"), prefix: "web/" });
  for (let n = 0; n < 3; n++) await put(`other${n}`, "1");
  const lastBatch = context.state.revision() >> 7n;
  const revision = () => BigInt(`0x${readPosition(context, "change")!.split("-")[1]}`);
  await until(() => revision() >> 7n === lastBatch);
  expect(hooks.list()).toMatchObject([{ runs: 0 }]);
});

test("a hook whose position is lost gets all keys again rather than none", async () => {
  const scene = await startScene();
  const { context, lines, put } = scene;
  await put("a", "1");
  await scene.hooks.add(shell(scene, "change", "cat >> seen"));
  await scene.hooks.stop();
  const text = readFileSync(context.paths.hooks, "utf8");
  const restored = await startScene();
  writeFileSync(restored.context.paths.hooks, text, { mode: 0o600 });
  await restored.put("b", "2");
  await restored.restart();
  await until(() => lines("seen").length === 1);
  expect(lines("seen")).toMatchObject([{ key: "b" }]);
});

test("adding a hook again makes no second one, and other options replace its own", async () => {
  const scene = await startScene();
  const { hooks } = scene;
  const hook = shell(scene, "member-failed", "exit 0");
  expect(await hooks.add(hook)).toMatchObject({ name: "member-failed" });
  await hooks.add(hook);
  await hooks.add({ ...hook, batch: 5 });
  expect(hooks.list()).toMatchObject([{ name: "member-failed", batch: 5 }]);
  await hooks.add(shell(scene, "member-failed", "exit 1"));
  await hooks.add({ ...hook, name: "mail" });
  expect(hooks.list().map(({ name }) => name)).toEqual([
    "member-failed",
    "member-failed-2",
    "mail",
  ]);
  await scene.restart();
  expect(scene.hooks.list()).toHaveLength(3);
  await scene.hooks.remove("member-failed");
  await expect(scene.hooks.remove("member-failed")).rejects.toMatchObject({ code: "NOT_FOUND" });
  await scene.restart();
  expect(scene.hooks.list()).toHaveLength(2);
});

test("a change that could not be saved is saved when it is made again", async () => {
  const scene = await startScene();
  const { paths } = scene.context;
  const hook = shell(scene, "member-failed", "exit 0");
  mkdirSync(paths.hooks);
  await expect(scene.hooks.add(hook)).rejects.toMatchObject({ code: "BAD_DATA_DIR" });
  rmdirSync(paths.hooks);
  await scene.hooks.add(hook);
  await scene.restart();
  expect(scene.hooks.list()).toHaveLength(1);
  renameSync(paths.hooks, `${paths.hooks}.old`);
  mkdirSync(paths.hooks);
  await expect(scene.hooks.remove("member-failed")).rejects.toMatchObject({ code: "BAD_DATA_DIR" });
  rmdirSync(paths.hooks);
  renameSync(`${paths.hooks}.old`, paths.hooks);
  await scene.hooks.remove("member-failed");
  await scene.restart();
  expect(scene.hooks.list()).toEqual([]);
});

test("what cannot work is refused, and an invalid file runs nothing", async () => {
  const scene = await startScene();
  const hook = shell(scene, "change", "exit 0");
  for (const wrong of [
    { ...hook, command: ["no-such-program"] },
    { ...hook, topic: "door" },
    { ...hook, tags: ["role"] },
    { ...hook, event: "member-failed" as const, tags: ["role="] },
    { ...hook, event: "event" as const },
    { ...hook, event: "member-offline" as const, prefix: "a" },
  ]) {
    await expect(scene.hooks.add(wrong)).rejects.toMatchObject({ code: "BAD_REQUEST" });
  }
  const restartWith = (hooks: readonly object[]): Promise<void> => {
    const text = JSON.stringify({ version: 1, hooks });
    writeFileSync(scene.context.paths.hooks, text, { mode: 0o600 });
    return scene.restart();
  };
  const most = Array.from({ length: hookLimits.hooksMax }, (_, n) => ({ ...hook, name: `n${n}` }));
  await restartWith(most);
  const oneMore = scene.hooks.add({ ...hook, name: "more" });
  await expect(oneMore).rejects.toMatchObject({ code: "OVERLOADED" });
  await restartWith([{}]);
  expect(scene.hooks.list()).toEqual([]);
  expect(messagesOf(scene.hooks.problems)).toEqual([
    expect.stringContaining("hooks.json is invalid"),
  ]);
  await expect(scene.hooks.add(hook)).rejects.toMatchObject({ code: "BAD_DATA_DIR" });
});

test("each change of a member's status yields one event, also over a restart", async () => {
  const scene = await startScene();
  const { context, lines } = scene;
  const addMember = (label: string): PeerId => {
    const { peer } = testWriter(label).identity;
    context.admission.roster.add([grantTo(peer)]);
    context.members.setMetadata(peer, { name: label, version: "1", offline: false });
    return peer;
  };
  const old = addMember("old");
  context.members.setStatus(old, "alive");
  const events = ["joined", "failed", "recovered", "offline"].map((kind) => `member-${kind}`);
  for (const event of events as HookEvent[]) {
    await scene.hooks.add(shell(scene, event, "cat >> seen"));
  }
  const seen = () => lines("seen").map(({ event, name }) => `${String(name)} ${String(event)}`);
  const expected: string[] = [];
  const expectNext = async (event: string): Promise<void> => {
    expected.push(event);
    await until(() => seen().length >= expected.length);
    expect(seen()).toEqual(expected);
  };
  const lena = addMember("lena");
  context.members.setStatus(lena, "alive");
  await expectNext("lena member-joined");
  context.members.setStatus(lena, "suspect");
  context.members.setStatus(lena, "failed");
  await expectNext("lena member-failed");
  await scene.hooks.stop();
  context.members.setStatus(lena, "alive");
  context.members.setStatus(old, "suspect"); // as after a start
  await scene.restart();
  await expectNext("lena member-recovered");
  context.members.setMetadata(old, { name: "old", version: "1", offline: true });
  context.members.notifyChanged([old]);
  await expectNext("old member-offline");
  await scene.hooks.add(shell(scene, "member-updated", "cat >> seen"));
  const published = { labels: { zone: "eu" }, addresses: ["/ip4/192.0.2.1/tcp/1"] };
  context.members.setMetadata(lena, { ...context.members.metadata(lena)!, ...published });
  context.members.notifyChanged([lena]);
  await expectNext("lena member-updated");
  expect(lines("seen").at(-1)).toMatchObject({ status: "alive", ...published });
});

test("a change of the node's health is reported once it has lasted", async () => {
  let healthy = true;
  const clock = { ...hurriedClock(200), monotonicMs: () => systemClock.monotonicMs() * 200 };
  const scene = await startScene({ clock });
  const running = new Map([[admin.name, await admin.start(scene.context)]]);
  vi.spyOn(scene.context.daemon, "features").mockReturnValue(running);
  vi.spyOn(scene.context.node.disk, "isWritable", "get").mockImplementation(() => healthy);
  await scene.hooks.add(shell(scene, "health-changed", "cat >> seen"));
  for (const now of [false, true]) {
    healthy = now;
    await until(() => scene.lines("seen").at(-1)?.["healthy"] === now);
  }
  expect(scene.lines("seen")).toHaveLength(2);
});

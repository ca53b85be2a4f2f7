import { existsSync, mkdirSync, readFileSync, renameSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import type { Clock } from "../../../../src/core/ports.ts";
import {
  apiOf,
  type Feature,
  type RunningFeature,
} from "../../../../src/features/framework/feature.ts";
import { feature as council } from "../../../../src/features/data/council/index.ts";
import { scheduleLimits } from "../../../../src/features/programs/schedules/limits.ts";
import type { ScheduleSettings } from "../../../../src/features/programs/schedules/routes.ts";
import { Schedules } from "../../../../src/features/programs/schedules/schedules.ts";
import { recordRun } from "../../../../src/features/programs/schedules/run-records.ts";
import { zoneOffsets } from "../../../../src/features/programs/schedules/zone-offsets.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { encodeValue } from "../../../../src/core/value.ts";
import { getRecord, recordKeyRef } from "../../../../src/crdt/record.ts";
import { encodeFields } from "../../../../src/state/format/record-fields.ts";
import { stampOf } from "../../../../harness/state.ts";
import { messagesOf } from "../../../../src/features/framework/problem.ts";
import { hurriedClock, until } from "../../../support/api-server.ts";
import {
  createFeatureContext,
  grantTo,
  type TestContext,
} from "../../../support/feature-context.ts";
import { otherMember, receiveFromOther } from "../../../support/other-member.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { needsUnix } from "../../../support/skipping.ts";

const hurry = 300;
const everyMs = 60_000;

/** A minute takes 0.2 s. */
function fastClock(): Clock {
  const startMs = systemClock.wallMs();
  const monotonicMs = (): number => systemClock.monotonicMs() * hurry;
  const beganMs = monotonicMs();
  const wallMs = (): number => startMs + monotonicMs() - beganMs;
  return { ...hurriedClock(hurry), monotonicMs, wallMs };
}

async function startScene(clock = fastClock()) {
  const context = await createFeatureContext({ clock });
  const folder = temporaryFolder();
  const running = new Map<string, RunningFeature>();
  Object.assign(context.daemon, { features: () => running });
  const open = async (): Promise<Schedules> => {
    const schedules = new Schedules(context);
    await schedules.start();
    return schedules;
  };
  const scene = {
    context,
    schedules: await open(),
    settings: (script: string, more: Partial<ScheduleSettings> = {}): ScheduleSettings => {
      needsUnix("sh");
      return { when: { everyMs }, catchUp: "all", command: ["sh", "-c", script], folder, ...more };
    },
    startFeature: async ({ name, start }: Feature) => void running.set(name, await start(context)),
    stop: () => scene.schedules.stop(),
    start: async () => void (scene.schedules = await open()),
    /** What commands have written into the file `ticks`. */
    ticks: (): string[] => {
      const path = join(folder, "ticks");
      return existsSync(path) ? readFileSync(path, "utf8").split("\n").slice(0, -1) : [];
    },
  };
  onTestFinished(async () => {
    await scene.stop();
    for (const feature of running.values()) await feature.stop?.();
    context.stop();
  });
  return scene;
}

/** Not while a test runs. */
const rarely = { everyMs: scheduleLimits.everyMsMax };

/** Another member writes about itself. */
function receiveField(context: TestContext, key: string, content: object): void {
  const value = encodeValue({ kind: "json", bytes: Buffer.from(JSON.stringify(content)) });
  const stamp = stampOf(systemClock.wallMs());
  const body = encodeFields([{ name: otherMember, stamp, value }]);
  receiveFromOther(context, "schedules", [{ ...recordKeyRef("schedules", key), body }], 0);
}

const writeTick = 'echo "$COTERIE_TICK" >> ticks';

function expectConsecutive(ticks: readonly string[]): void {
  const first = Date.parse(ticks[0]!);
  expect(ticks.map((tick) => Date.parse(tick))).toEqual(ticks.map((_, n) => first + n * everyMs));
}

test("a tick that is due waits until the daemon answers", async () => {
  const scene = await startScene();
  const { context, ticks } = scene;
  const ready = Promise.withResolvers<void>();
  Object.assign(context.daemon, { ready: ready.promise });
  await scene.schedules.put("often", scene.settings(writeTick));
  const due = context.clock.wallMs() + 4 * everyMs;
  await until(() => context.clock.wallMs() > due);
  expect(ticks()).toEqual([]);
  ready.resolve();
  await until(() => ticks().length >= 4);
  expectConsecutive(ticks());
});

test("each tick runs once, also over restarts, and its key shows where", async () => {
  const scene = await startScene();
  const { context, ticks } = scene;
  await scene.schedules.put("often", scene.settings(writeTick));
  await until(() => ticks().length >= 2);
  await scene.stop();
  const before = ticks().length;
  const missed = context.clock.wallMs() + 3 * everyMs;
  await until(() => context.clock.wallMs() > missed);
  expect(ticks()).toHaveLength(before);
  await scene.start();
  await until(() => ticks().length >= before + 4);
  await scene.stop();
  expectConsecutive(ticks());
  const { identity, state } = context;
  const record = getRecord(state, "schedules", `often/${ticks().at(-1)}`);
  expect(record?.fields).toMatchObject([{ name: identity.peer, author: identity.peer }]);
});

test("a council decides about each tick, and without one nothing runs", async () => {
  const scene = await startScene();
  const { context, ticks } = scene;
  await scene.startFeature(council);
  await scene.schedules.put("often", scene.settings(writeTick, { council: "main" }));
  await until(() => scene.schedules.problems.length > 0);
  expect(messagesOf(scene.schedules.problems)).toEqual([
    expect.stringMatching(/^schedule often: .* did not run: there is no council named "main"$/),
  ]);
  expect(ticks()).toEqual([]);
  await apiOf(context, council).councils.create("main", [context.identity.peer], false);
  await until(() => ticks().length >= 3);
  expectConsecutive(ticks());
  await until(() => scene.schedules.problems.length === 0);
});

test("what fails is reported, and the next run clears it", async () => {
  const scene = await startScene();
  const { schedules } = scene;
  await schedules.put("fragile", scene.settings("test -e repaired || exit 3"));
  await until(() => schedules.problems.length > 0);
  expect(messagesOf(schedules.problems)).toEqual([expect.stringMatching(/ failed: exit code 3$/)]);
  expect(schedules.problems).toMatchObject([{ code: "SCHEDULE_FAILING" }]);
  writeFileSync(join(scene.settings("").folder, "repaired"), "");
  await until(
    () => schedules.problems.length === 0 && schedules.list()[0]?.lastRuns[0]?.ms !== null,
  );
  expect(schedules.list()).toMatchObject([{ lastRuns: [{ problem: null }] }]);
});

test("an interrupted run is a problem until the next good one, wherever that is", async () => {
  const scene = await startScene(systemClock);
  const { context } = scene;
  await scene.schedules.put("rare", scene.settings("exit 0", { when: rarely }));
  const unfinished = { startedAt: context.clock.wallMs(), ms: null, problem: null };
  await recordRun(context, "rare", unfinished.startedAt, unfinished);
  expect(scene.schedules.problems).toEqual([]);
  await scene.stop();
  await scene.start();
  await until(() => scene.schedules.problems.length > 0);
  expect(messagesOf(scene.schedules.problems)).toEqual([
    expect.stringContaining("falcon: interrupted"),
  ]);
  const later = { startedAt: context.clock.wallMs(), ms: null, problem: null };
  receiveField(context, `rare/2026-01-01T00:00Z`, later);
  expect(scene.schedules.list()[0]?.lastRuns).toMatchObject([{ peerId: otherMember, ...later }]);
  context.members.setStatus(otherMember, "failed");
  expect(messagesOf(scene.schedules.problems)).toEqual([
    expect.stringContaining("cannot be reached"),
  ]);
  scene.schedules.run("rare");
  await until(() => scene.schedules.problems.length === 0);
});

test("machines of a council with different times for a schedule are named", async () => {
  const scene = await startScene();
  const { context, schedules } = scene;
  context.admission.roster.add([grantTo(otherMember)]);
  const put = (when: ScheduleSettings["when"], name: string) =>
    schedules.put("rare", scene.settings("exit 0", { when, council: name }));
  receiveField(context, "rare", { council: "main", when: rarely });
  expect(await put(rarely, "main")).toMatchObject({ warning: null });
  expect(await put({ everyMs: rarely.everyMs - everyMs }, "other")).toMatchObject({
    warning: null,
  });
  const warning = expect.stringContaining(
    `different times on ${context.members.label(otherMember)}`,
  );
  expect(await put({ everyMs: rarely.everyMs - everyMs }, "main")).toMatchObject({ warning });
  expect(schedules.problems).toMatchObject([{ severity: "warning", message: warning }]);
  const own = () => getRecord(context.state, "schedules", "rare")?.fields.map(({ name }) => name);
  expect(own()).toContain(context.identity.peer);
  await schedules.remove("rare");
  expect(own()).toEqual([otherMember]);
});

const yearMs = 366 * 86_400_000;
const offsetsOf = (zone: string, years = 0) =>
  zoneOffsets(zone, systemClock.wallMs() + years * yearMs);

test.each([
  ["rules that are an hour off", "0 9 * * *", offsetsOf("Europe/London"), true],
  ["such rules from last year", "0 9 * * *", offsetsOf("Europe/London", -1), true],
  ["such rules, but hourly ticks", "5 * * * *", offsetsOf("Europe/London"), false],
  ["rules that shift hourly ticks", "5 * * * *", offsetsOf("Asia/Kolkata"), true],
  ["the same rules from last year", "0 9 * * *", offsetsOf("Europe/Berlin", -1), false],
  ["offsets that have run out", "0 9 * * *", offsetsOf("Europe/London", -6), false],
  ["offsets of a later version", "0 9 * * *", { version: 2 }, false],
  ["no offsets, as in 0.5.0", "0 9 * * *", undefined, false],
])("a member is named only if its ticks differ: %s", async (_case, cron, offsets, isNamed) => {
  const { context, schedules, settings } = await startScene(systemClock);
  context.admission.roster.add([grantTo(otherMember)]);
  const times = { council: "main", when: { cron, timeZone: "Europe/Berlin" } };
  receiveField(context, "report", { ...times, offsets });
  const { warning } = await schedules.put("report", settings("exit 0", times));
  const named = expect.stringContaining(
    `different rules for Europe/Berlin on ${context.members.label(otherMember)}`,
  );
  expect(warning).toEqual(isNamed ? named : null);
  const own = () =>
    getRecord(context.state, "schedules", "report")?.fields.find(
      ({ name }) => name !== otherMember,
    );
  await until(() => own() !== undefined);
  expect(Buffer.from(own()!.value.bytes).toString()).toContain('"minutes":120');
});

test("a daemon that is about to stop waits for running commands, and starts no more", async () => {
  const scene = await startScene();
  const { schedules, settings, ticks } = scene;
  const script = `${writeTick}; until test -e done; do sleep 0.02; done`;
  await schedules.put("slow", settings(script));
  await until(() => ticks().length === 1);
  expect(schedules.drain()).toEqual(["1 scheduled command"]);
  writeFileSync(join(settings("").folder, "done"), "");
  await until(() => schedules.drain().length === 0);
  const later = scene.context.clock.wallMs() + 2 * everyMs;
  await until(() => scene.context.clock.wallMs() > later);
  expect(ticks()).toHaveLength(1);
  expect(schedules.list()).toMatchObject([{ lastRuns: [{ problem: null }] }]);
});

test("a change that could not be saved is saved when it is made again", async () => {
  const scene = await startScene();
  const { paths } = scene.context;
  const put = () => scene.schedules.put("a", scene.settings("exit 0"));
  mkdirSync(paths.schedules);
  await expect(put()).rejects.toMatchObject({ code: "BAD_DATA_DIR" });
  rmdirSync(paths.schedules);
  await put();
  await scene.stop();
  await scene.start();
  expect(scene.schedules.list()).toHaveLength(1);
  renameSync(paths.schedules, `${paths.schedules}.old`);
  mkdirSync(paths.schedules);
  await expect(scene.schedules.remove("a")).rejects.toMatchObject({ code: "BAD_DATA_DIR" });
  rmdirSync(paths.schedules);
  renameSync(`${paths.schedules}.old`, paths.schedules);
  await scene.schedules.remove("a");
  await scene.stop();
  await scene.start();
  expect(scene.schedules.list()).toEqual([]);
});

test("a schedule goes on if it cannot be replaced", async () => {
  const scene = await startScene();
  const { store } = scene.context;
  await scene.schedules.put("often", scene.settings(writeTick));
  const { transaction } = store;
  const other = scene.settings("exit 0", { when: { everyMs: 2 * everyMs } });
  const fail = () => {
    throw new CoterieError("STORE_FULL", "the disk is full");
  };
  Object.assign(store, { transaction: fail });
  await expect(scene.schedules.put("often", other)).rejects.toMatchObject({ code: "STORE_FULL" });
  Object.assign(store, { transaction });
  const before = scene.ticks().length;
  await until(() => scene.ticks().length >= before + 2);
});

test("what cannot work is refused, and an invalid file runs nothing", async () => {
  const scene = await startScene();
  const good = scene.settings("exit 0");
  const put = (name: string, more: Partial<ScheduleSettings>) =>
    scene.schedules.put(name, { ...good, ...more });
  await expect(put("A/b", {})).rejects.toMatchObject({ code: "BAD_REQUEST" });
  await expect(put("a", { command: ["no-such-program"] })).rejects.toMatchObject({
    code: "BAD_REQUEST",
  });
  const restartWith = async (schedules: readonly object[]): Promise<void> => {
    await scene.stop();
    const text = JSON.stringify({ version: 1, schedules });
    writeFileSync(scene.context.paths.schedules, text, { mode: 0o600 });
    await scene.start();
  };
  const most = Array.from({ length: scheduleLimits.schedulesMax }, (_, n) => ({
    ...good,
    when: { cron: "0 0 1 1 *", timeZone: "UTC" },
    name: `n${n}`,
  }));
  await restartWith(most);
  await expect(put("more", {})).rejects.toMatchObject({ code: "OVERLOADED" });
  await restartWith([{}]);
  expect(scene.schedules.list()).toEqual([]);
  expect(messagesOf(scene.schedules.problems)).toEqual([expect.stringContaining("schedules.json")]);
  await expect(put("a", {})).rejects.toMatchObject({ code: "BAD_DATA_DIR" });
});

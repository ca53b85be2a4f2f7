/**
 * Whatever happens to members, keys, topics and disks, and however the readers stall or are away, each stream adds up to its listing.
 * `STREAM_MINUTES` runs fresh cases for that long.
 */
import * as fc from "fast-check";
import { afterAll, expect, test, vi } from "vitest";
import { eventLimits } from "../../../src/features/network/events/limits.ts";
import { type HookEvent, HookSettings } from "../../../src/features/programs/hooks/routes.ts";
import { hostLimits } from "../../../src/host/limits.ts";
import { bySuite } from "../../../harness/suite.ts";
import { Group, keys, names, type Step, types } from "./group.ts";
import { HookPrograms, type Pace } from "./hook-programs.ts";
import { Watchers } from "./watchers.ts";

const limitsBefore = [{ ...eventLimits }, { ...hostLimits }];
Object.assign(eventLimits, { queuedOverheadBytes: eventLimits.queueBytesMax / 5 });
Object.assign(hostLimits, { logFollowerRecordsMax: 4 });
afterAll(() =>
  [eventLimits, hostLimits].forEach((each, at) => Object.assign(each, limitsBefore[at])),
);

type AnyStep =
  | Step
  | readonly ["stall" | "resume" | "check"]
  | readonly ["pace", Pace, HookEvent]
  | readonly ["add", HookEvent];

/** A hook for questions follows no stream. */
const hookEvents = HookSettings.properties.event.anyOf
  .map((each) => each.const)
  .filter((each) => each !== "question");
const of = fc.constantFrom;
const name = of(...names);
const hookEvent = of(...hookEvents);

const ofMembers = [
  fc.tuple(of("start", "start", "stop", "crash"), name),
  fc.tuple(of("start", "start", "stop", "crash"), name),
  fc.tuple(of("tag", "label"), name, of("web", "db")),
  fc.tuple(of("remove", "forget"), name),
  fc.tuple(
    of("pace"),
    of("quick", "slow", "failing"),
    of(...hookEvents.filter((it) => it.startsWith("member-"))),
  ),
];
/** Between two events that a hook can see, a member may start and end several times. */
const absence = fc
  .array(fc.tuple(of("start", "stop", "crash"), of("nas", "bob")), { minLength: 2, maxLength: 6 })
  .map((steps) => [["stop", "ann"], ...steps.flatMap((it) => [it, ["wait", 1_000]]), ["check"]]);
const ofKeys = [
  fc.tuple(of("write", "write", "delete"), name, of(...types), of(...keys)),
  fc.tuple(of("write", "delete"), of("ann"), of("register"), of(...keys)),
  fc.tuple(of("collect")),
  fc.tuple(of("pace"), of("quick", "slow", "failing"), of("change")),
];
const ofOthers = [
  fc.tuple(of("publish"), name, of(1, 3, 7)),
  fc.tuple(of("log"), of(1, 9)),
  fc.tuple(of("folder"), of("idle", "syncing", "warning")),
  fc.tuple(
    of("pace"),
    of("quick", "slow", "failing"),
    of("event", "health-changed", "folder-changed"),
  ),
  fc.tuple(of("pace"), of("failing"), of("event")),
  fc.tuple(of("add"), fc.oneof(of("event"), hookEvent)),
];
const ofAll = [
  fc.tuple(of("start", "start", "stop", "crash"), name),
  fc.tuple(of("disk"), name, of("free", "low", "full")),
  fc.tuple(of("stall", "resume", "check")),
  fc.tuple(of("wait"), of(1_000, 12_000, 30_000)),
];

/** Most cases keep to one subject, since a fault takes several steps about it. */
const cases = fc.oneof(
  ...[[...ofMembers, absence], ofKeys, ofOthers, [...ofMembers, ...ofKeys, ...ofOthers]].map(
    (steps) =>
      fc
        .array(fc.oneof(...steps, ...ofAll), { maxLength: 40, size: "max" })
        .map((drawn) => drawn.flatMap((it: any): AnyStep[] => (Array.isArray(it[0]) ? it : [it]))),
  ),
);

async function run(steps: readonly AnyStep[]): Promise<void> {
  const group = new Group();
  const hooks = new HookPrograms(group);
  const watchers = new Watchers(group);
  group.ann.onStart = () => [watchers, hooks].forEach((each) => each.connect());

  const checkTruth = async (): Promise<void> => {
    const { members } = group.ann.daemon!.context;
    for (const [machine, statuses] of group.truth)
      if (!group.isRemoved(machine))
        expect(statuses, `the status of ${machine.name}`).toContain(
          members.status(machine.identity.peer),
        );
  };
  // Documents wait for a real thread.
  const hasThread = steps.some((step) => step[2] === "doc");
  /** Disks stay as they are. */
  const check = async (): Promise<void> => {
    await group.take(["start", "ann"]);
    watchers.resume();
    hooks.setPace("quick");
    await group.pass(settleMs);
    for (const each of [checkTruth, ...watchers.checks, ...hooks.checks])
      await group.during(hasThread ? vi.waitFor(each, 10_000) : each());
  };

  try {
    await group.start();
    await group.during(hooks.add());
    for (const step of [...steps, ["check"] as const]) {
      if (step[0] === "check") await check();
      else if (step[0] === "stall" || step[0] === "resume") watchers[step[0]]();
      else if (step[0] === "pace") hooks.setPace(step[1], step[2]);
      else if (step[0] === "add") await group.during(hooks.addAgain(step[1]));
      else await group.take(step as Step);
    }
    expect(new Set(hooks.events)).toEqual(new Set(hookEvents));
  } finally {
    watchers.end();
    await group.discard();
  }
}

/** Longer than a failing hook's pause, and a busy folder's. */
const settleMs = 90_000;

/** Steps are separated by commas. */
const stories = {
  "a member starts on a full disk, and crashes":
    "stop nas, disk nas full, start nas, check, crash nas",
  "a member stops on a full disk": "disk nas full, stop nas",
  "a full disk refuses to forget a member": "stop nas, disk ann full, wait 1000, forget nas",
  "a member starts and crashes while the hooks are away":
    "stop nas, wait 1000, stop ann, start nas, wait 1000, crash nas, wait 30000",
  "a member is removed, and another gets a new tag": "remove nas, tag bob db",
  "a removed member tries to publish": "remove nas, publish nas 1, publish bob 1",
  "a failing hook of a topic is added again": "pace failing event, publish nas 3, add event",
  "readers of a topic stall": "stall, pace slow event, publish nas 7, publish bob 3",
  "messages wait for a hook at a crash": "pace failing event, publish nas 3, crash ann",
  "a message arrives on a full disk, which is emptied before a crash":
    "pace failing event, disk ann full, publish ann 1, disk ann free, crash ann",
  "a member fails and recovers while the hook for recoveries is busy with another":
    "pace slow member-recovered, crash bob, wait 12000, start bob, wait 1000, crash nas, wait 12000, start nas",
  "a member fails again while its first alert still runs":
    "pace slow member-failed, crash nas, wait 8000, start nas, wait 1000, crash nas",
  "a member recovers after a crash of the node that had just reported it":
    "crash nas, wait 8000, crash ann, start nas",
  "a tag changes while the hooks are away": "stop ann, tag bob db",
  "a full disk is emptied while the daemon is down":
    "disk ann low, write ann register db/a, check, stop ann, disk ann free",
  "deletions are collected before the readers get them":
    "write ann register web/a, write ann register web/b, write ann register db/a, stall, pace failing change, write ann counter web/a, delete ann register db/a, collect",
};

test.each(Object.entries(stories))("the streams add up when %s", (_, story) => {
  const words = story.split(", ").map((step) => step.split(" ").map((it) => Number(it) || it));
  return run(words as unknown as AnyStep[]);
});

const minutes = Number(process.env["STREAM_MINUTES"] ?? 0);

test(
  "each watch, subscription and hook adds up to its listing",
  { timeout: 600_000 + minutes * 60_000 },
  async () => {
    const length =
      minutes > 0
        ? { numRuns: Infinity, plugins: [fc.interruptAfterTimeLimit(minutes * 60_000)] }
        : { numRuns: bySuite(4, 200) };
    await fc.assert(fc.property(cases, run), length);
  },
);

/**
 * Real daemons in bad states, alone and in pairs. `status` must name each cause and no other problem, each way out that it prints must
 * end that problem, and all that was written before and meanwhile must then be on both laptops.
 */
import { expect, test, vi } from "vitest";
import { soon } from "../../../support/named-daemons.ts";
import { needsLinux, needsProgram } from "../../../support/skipping.ts";
import { type Home, homeWith } from "./home.ts";
import * as states from "./states.ts";
import type { BadState, Follow, Story } from "./states.ts";
import { commandsIn, paste, statusOf } from "./user.ts";

/** The states of a pair are independent. They are entered from right to left, and left from left to right. */
const rows: Record<string, readonly BadState[]> = {
  "a voter with a folder and a private namespace was removed": [states.removed],
  "another voter was removed": [states.voterRemoved],
  "the disk is full": [states.fullDisk],
  "the disk is nearly full": [states.nearlyFullDisk],
  "the daemon has crashed": [states.crashed],
  "the key is locked": [states.lockedKey],
  "the config file is invalid": [states.invalidConfig],
  "there is no network": [states.noNetwork],
  "a member is off, and its service with it": [states.memberOff],
  "a member was replaced under the same name": [states.memberReplaced],
  "a council has no majority": [states.noMajority],
  "the clock is wrong": [states.wrongClock],
  "a folder's directory is gone": [states.directoryGone],
  "a mass deletion is held back": [states.massDeletion],
  "a file has a conflict": [states.conflict],
  "a folder is paused": [states.folderPaused],
  "a port is in use": [states.portInUse],
  "a service is down": [states.serviceDown],
  "a hook fails": [states.hookFailing],
  "a schedule fails": [states.scheduleFailing],
  "a keeper is off": [states.keeperOff],
  "a keeper has no room": [states.keeperWithoutRoom],
  "a quota is used up": [states.quotaUsedUp],
  "a concurrent write was overwritten": [states.overwritten],
  "the daemon is older than the command": [states.olderDaemon],
  "the store is damaged": [states.damagedStore],
  "pair: removed, and a service is down": [states.removed, states.serviceDown],
  "pair: no network, and a full disk": [states.noNetwork, states.fullDisk],
  "pair: no network, and a mass deletion": [states.noNetwork, states.massDeletion],
  "pair: a full disk, and a failing hook": [states.fullDisk, states.hookFailing],
  "pair: a wrong clock, and a member that is off": [states.wrongClock, states.memberOff],
  "pair: a missing directory, and a failing schedule": [
    states.directoryGone,
    states.scheduleFailing,
  ],
  "pair: a conflict, and an overwritten write": [states.conflict, states.overwritten],
};

/** A folder whose disk was full retries every minute. */
const patiently = { ...soon, timeout: 90_000 };

const names = ({ says }: BadState, problem: string): boolean =>
  new RegExp(says, "i").test(problem.replaceAll(/\s+/g, " "));

/** Waits for the causes, which take seconds to notice, and returns them as printed. Any other problem beside them fails at once. */
async function expectOnly(
  home: Home,
  name: string,
  causes: readonly BadState[],
): Promise<string[]> {
  await vi.waitFor(async () => {
    const { problems, text } = await statusOf(home, name);
    for (const cause of causes)
      expect(
        problems.some((problem) => names(cause, problem)),
        `${cause.says} in:\n${text}`,
      ).toBe(true);
  }, soon);
  await home.work(name);
  const { problems, text } = await statusOf(home, name);
  const printed = causes.map((cause) => problems.find((problem) => names(cause, problem)) ?? "");
  expect(printed.toSorted(), text).toEqual(problems.toSorted());
  return printed;
}

async function untilLeft(home: Home, name: string, count: number): Promise<void> {
  await vi.waitFor(async () => {
    const { problems, text } = await statusOf(home, name);
    expect(problems.length, text).toBeLessThanOrEqual(count);
  }, patiently);
}

test.for(Object.entries(rows))("%s", { timeout: 300_000 }, async ([, causes], context) => {
  needsLinux(context);
  needsProgram(context, "script");
  const home = await homeWith(
    context,
    causes.flatMap(({ needs = [] }) => needs),
  );
  const name = causes[0]!.seenOn ?? "bob";
  const stories: Story[] = [];
  for (const cause of causes) stories.push(await cause.story(home));
  const offered: string[] = [];
  const followed: string[] = [];
  const following = (problem: string): Follow => {
    const commands = commandsIn(problem);
    offered.push(...commands);
    return (words, how = {}) => {
      const fitting = commands.filter((command) => command.includes(words));
      expect(fitting, `"${words}" in:\n${problem}`).toHaveLength(1);
      followed.push(words);
      return paste(home, fitting[0]!, how);
    };
  };

  // A pair takes only the first way out of each state.
  const isAlone = causes.length === 1;
  for (let way = 0; way < (isAlone ? stories[0]!.waysOut.length : 1); way++) {
    for (let index = causes.length - 1; index >= 0; index--) {
      await stories[index]!.enter();
      if (index > 0) await expectOnly(home, name, causes.slice(index));
    }
    for (const [index, { waysOut }] of stories.entries()) {
      const [problem] = await expectOnly(home, name, causes.slice(index));
      await waysOut[way]!(following(problem!));
      await untilLeft(home, name, causes.length - index - 1);
    }
    for (const member of ["ann", "bob"]) await untilLeft(home, member, 0);
    expect(await home.work("bob")).toBe(2);
    await home.expectAllData();
  }
  const untried = offered.filter((command) => !followed.some((words) => command.includes(words)));
  if (isAlone) expect(untried).toEqual([]);
});

/**
 * Plays a user's sequence, and checks after each step that:
 * 1. a daemon runs, and systemd supervises or retries it, exactly when the model says so;
 * 2. the node has its first identity, and no other was created;
 * 3. the exit code and `autostart status` are true.
 */
import { existsSync } from "node:fs";
import { expect, test, vi } from "vitest";
import type { UserSystemd } from "../../../support/user-systemd.ts";
import { dataDir, observe, perform, runningPeer, startLaptop } from "./laptop.ts";
import {
  daemonOf,
  firstModel,
  type Model,
  modelAfter,
  type Sequence,
  sequenceOf,
  succeeds,
  unitOf,
} from "./model.ts";

/** Defines a test for each of `count` seeds. */
export function testSequences(firstSeed: number, count: number): void {
  const seeds = Array.from({ length: count }, (_, index) => firstSeed + index);
  test.for(seeds)("a daemon runs exactly when the user asked for one: seed %i", async (seed) => {
    await play(sequenceOf(seed));
  });
}

export async function play({ setup, steps }: Sequence): Promise<void> {
  const { machine, peerId } = await startLaptop(setup);
  const transcript = [JSON.stringify(setup)];
  let model = firstModel(setup);
  try {
    for (const step of steps) {
      transcript.push(`> ${step}`);
      const { code, err } = await perform(machine, step);
      if (code !== 0 || err !== "") transcript.push(`  exit ${code}: ${err.trim()}`);
      const shouldSucceed = succeeds(model, step);
      model = modelAfter(model, step);
      // Coterie's commands return only when they have had their effect.
      if (step.startsWith("coterie"))
        expect((await observe(machine)).daemon, "the daemon").toBe(daemonOf(model));
      await checkMachine(machine, model, peerId);
      // A wrong report fails the test too, but the sequence can go on.
      const story = transcript.join("\n");
      expect.soft(code === 0, story).toBe(shouldSucceed);
      if (step === "coterie up -d --no-mdns" && model.startsAtLogin)
        expect.soft(err, story).toContain("not supervised");
      await checkStatus(machine, model, story);
    }
  } catch (cause) {
    const journal = await machine.run("journalctl", "--user", "--output=cat", "--lines=12");
    throw new Error([...transcript, "The journal ends with:", journal.out].join("\n"), { cause });
  }
}

async function checkMachine(machine: UserSystemd, model: Model, peerId: string): Promise<void> {
  const expected = { daemon: daemonOf(model), unit: unitOf(model) };
  await expect.poll(() => observe(machine), { interval: 200 }).toEqual(expected);
  if (expected.daemon !== "none") expect(await runningPeer(machine)).toBe(peerId);
  const hasIdentity = existsSync(machine.path(`${dataDir}/identity.key`));
  expect(hasIdentity, "whether there is an identity").toBe(model.missing !== "disk");
  const { out } = await machine.systemctl("is-enabled", "coterie");
  expect(out === "enabled\n", "whether the unit is enabled").toBe(model.startsAtLogin);
}

async function checkStatus(machine: UserSystemd, model: Model, story: string): Promise<void> {
  const unit = unitOf(model);
  const status = await vi.waitUntil(async () => {
    const answer = JSON.parse(await machine.sh("coterie autostart status --json"));
    const isMidRetry = unit === "retrying" && ["starting", "stopping"].includes(answer.state);
    return !isMidRetry && answer;
  }, 60_000);
  const states = { stopped: /stopped|failed/, retrying: /retrying/, running: /running/ };
  const hasProblem = unit === "retrying" || (model.startsAtLogin && daemonOf(model) === "by hand");
  expect.soft(status, story).toMatchObject({
    enabled: model.startsAtLogin,
    supervised: unit === "running",
    state: expect.stringMatching(states[unit]),
    ...(hasProblem && { problem: expect.any(String) }),
  });
  if (unit === "running") expect.soft(status.problem, story).toBeUndefined();
}

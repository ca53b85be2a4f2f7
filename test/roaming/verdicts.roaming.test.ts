import { beforeEach, expect, test } from "vitest";
import { runPiped } from "../../harness/cli-terminal.ts";
import {
  checkMs,
  expectWorking,
  needsRouters,
  startWorkingGroup,
  veryPatient,
} from "./roaming-of-test.ts";
import { places, serverAndLaptops } from "../../harness/roaming/worlds.ts";

beforeEach(needsRouters);

test(
  "status, doctor and ping report a live member without a path, until there is one",
  veryPatient,
  async () => {
    const net = await startWorkingGroup(serverAndLaptops("server", "home", "home", "home"));
    const run = (...words: string[]) => runPiped(words, net.member(1).node.dataDir);
    const patiently = { timeout: checkMs, interval: 500 };
    // This leaves the chain 1 - 2 - 0 - 3, whose ends have no neighbour in common.
    const pair = { a: 0, b: 1 };
    await net.take({ kind: "move", member: 3, place: places.cafe });
    await expectWorking(net);
    await net.take({ kind: "block", pair });
    await expectWorking(net);

    const out = expect.stringMatching(/node-3 is alive, but cannot be reached/i);
    await expect.poll(() => run("status", "--check"), patiently).toMatchObject({ code: 1, out });
    await expect.poll(() => run("doctor"), patiently).toMatchObject({ code: 1, out });
    const ping = await run("ping", "node-3", "-c1");
    expect(ping.code).toBe(1);
    expect(ping.out).toMatch(/^tried \/ip4\/192\.168\.\S+: no (answer|route)/m);
    expect(ping.out).toMatch(/^tried via node-2: the relay has no direct path/m);
    await expect
      .poll(async () => (await run("ping", "node-0", "-c1")).out, patiently)
      .toMatch(/via node-2,.*tried \/ip4\/11\.1\.0\.10\/tcp\/4001: no answer/s);

    await net.take({ kind: "unblock", pair });
    await expectWorking(net);
    // A connection shows as the path before identify has finished, which clears the failures.
    await expect.poll(async () => (await run("ping", "node-0", "-c1")).out).not.toContain("tried");
  },
);

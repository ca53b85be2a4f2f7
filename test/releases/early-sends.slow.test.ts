import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { register } from "../../harness/state.ts";
import { EarlySender } from "../state/writes/early-sender.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";

test("the last release neither forks nor loses a write after a put that left early was forgotten", async () => {
  const source = pathToFileURL(join(buildRelease(lastRelease), "src/state/state.ts"));
  const released = await import(source.href);
  const node = new EarlySender();
  node.putAndFlush("first");
  node.nowMs += 500;
  const forgotten = node.putEarly("forgotten");
  node.losePower((deps) => {
    // That release's state is also its author and its commits.
    const state = new released.State(deps);
    return Object.assign(state, { author: state, commits: state });
  });
  node.nowMs -= 40_000;
  node.write(register("k", "later"));
  node.receive(forgotten);
  expect([node.value, node.state.commits.forks, node.hasFirstWriter]).toEqual(["later", 0, true]);
}, 600_000);

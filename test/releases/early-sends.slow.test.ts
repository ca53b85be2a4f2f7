import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import type { State } from "../../src/state/state.ts";
import { register } from "../state/fixture.ts";
import { EarlySender } from "../state/writes/early-sender.ts";
import { buildRelease, lastRelease } from "./build.ts";

test("the last release neither forks nor loses a write after a put that left early was forgotten", async () => {
  const source = pathToFileURL(join(buildRelease(lastRelease), "src/state/state.ts"));
  const released = (await import(source.href)) as { State: typeof State };
  const node = new EarlySender();
  node.putAndFlush("first");
  node.nowMs += 500;
  const forgotten = node.putEarly("forgotten");
  node.losePower(released.State);
  node.nowMs -= 40_000;
  node.write(register("k", "later"));
  node.receive(forgotten);
  expect([node.value, node.state.forks, node.hasFirstWriter]).toEqual(["later", 0, true]);
}, 600_000);

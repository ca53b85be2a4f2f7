import { expect, test } from "vitest";
import { timestampMs } from "../../src/state/hybrid-clock.ts";
import { until } from "../../harness/daemon-process.ts";
import { foundGroup, inSync, switchOff } from "../support/laptops.ts";

test("a laptop that starts beside a neighbour with a slow clock still writes the latest value", async (context) => {
  const group = await foundGroup(context, ["ann", "slow", "far"], { firstPort: 17_951 });
  const [ann, slow, far] = group;
  await far.run("namespace create @pay --write all");
  await inSync(...group);
  for (const laptop of [ann, slow]) await laptop.run("namespace join @pay");
  await ann.run("sync --all");
  await switchOff(ann, slow);
  const namespaces = ["default", "@pay"];
  for (const ns of namespaces) await far.run(`kv put k old -n ${ns}`);
  await far.stop();

  await slow.start(-1);
  await ann.start(0);
  await until("ann has compared the clocks", async () =>
    (await ann.attempt("--json status")).out.includes("CLOCK_WRONG"),
  );
  for (const ns of namespaces) await ann.run(`kv put k new -n ${ns}`);
  // The public state and the namespace compare the clocks in turns, every second or two.
  for (const endMs = Date.now() + 5_000; Date.now() < endMs;) {
    const beforeMs = Date.now();
    const { stamp } = await ann.run<{ stamp: string }>("kv put other 1 -n @pay");
    expect(timestampMs(BigInt(`0x${stamp}`))).toBeGreaterThanOrEqual(beforeMs);
  }
  await slow.stop();
  await far.start(0);
  await inSync(ann, far);
  await ann.run("sync --with far");
  for (const ns of namespaces)
    expect((await far.attempt(`kv get k -n ${ns}`)).out, ns).toBe("new\n");
});

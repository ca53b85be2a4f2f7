import { expect, test } from "vitest";
import type { Client } from "../../../../src/client/client.ts";
import { CoterieError } from "../../../../src/core/errors.ts";
import { dataTypes } from "../../../../testnet/judge/model/snapshot.ts";
import { publicSpace } from "../../../../testnet/judge/model/spaces.ts";
import { Workload } from "../../../../testnet/judge/model/workload.ts";
import { seededRandom } from "../../../../testnet/lab/faults/random-faults.ts";
import { type LiveNode, LiveTestnet } from "../../../../testnet/lab/processes/nodes.ts";

/** Takes every write and shows none, or fails every write with `error`. */
function forgetfulNode(error?: Error): LiveNode {
  const request = async (route: string): Promise<object> => {
    if (error && !route.startsWith("GET")) throw error;
    if (route.endsWith("/state")) throw new Error("there is no document");
    return { items: [], values: [], next: null, before: null };
  };
  return { node: { index: 0 }, client: { request } as unknown as Client } as LiveNode;
}

async function writeTwenty(type: (typeof dataTypes)[number], error?: Error) {
  const workload = new Workload(new LiveTestnet("unused"), publicSpace("workload"), {
    random: seededRandom(1),
    writesPerSecond: 1,
  });
  const live = forgetfulNode(error);
  for (let times = 0; times < 20; times++) {
    await workload.current.write(live, {}, type).catch(() => undefined);
  }
  return workload;
}

test.each(dataTypes)("a node that forgets an acknowledged %s has lost it", async (type) => {
  const workload = await writeTwenty(type);
  expect(workload.current.acknowledgedOf(type)).toBeGreaterThanOrEqual(20);
  expect(workload.acknowledged).toBe(workload.current.acknowledgedOf(type));
  const findings = await workload.check(forgetfulNode());
  expect(findings.map(({ kind }) => kind)).toContain("lost");
});

test.each(dataTypes)("a %s that was not acknowledged may be missing", async (type) => {
  const workload = await writeTwenty(type, new CoterieError("UNREACHABLE", "no holder"));
  expect(workload.acknowledged).toBe(0);
  expect(workload.unanswered).toBeGreaterThanOrEqual(20);
  expect(await workload.check(forgetfulNode())).toEqual([]);
});

test.each(dataTypes)("a %s that fails in a way that no fault explains is wrong", async (type) => {
  const workload = await writeTwenty(type, new CoterieError("NO_ROUTE", "no such path"));
  const findings = await workload.check(forgetfulNode());
  expect(findings).toHaveLength(workload.unanswered);
  expect(findings[0]).toMatchObject({
    kind: "wrong",
    what: "node 0 answered a write with NO_ROUTE: no such path",
  });
});

import { expect, test } from "vitest";
import { expectationOf } from "../../harness/roaming/oracle.ts";
import { afterStep, type Step } from "../../harness/roaming/steps.ts";
import { isFalseAlarm } from "../../harness/roaming/verify.ts";
import type { World } from "../../harness/roaming/world.ts";
import { places, serverAndLaptops, withOffice } from "../../harness/roaming/worlds.ts";

/** The pairs that must work after the steps: `0-1` directly, `0~1` at least through a relay. */
function required(world: World, ...steps: readonly Step[]): string {
  let expected = expectationOf(world);
  for (const step of steps) {
    world = afterStep(world, step);
    expected = expectationOf(world, expected);
  }
  const direct = expected.direct.map(({ a, b }) => `${a}-${b}`);
  return expected.working
    .map(({ a, b }) => (direct.includes(`${a}-${b}`) ? `${a}-${b}` : `${a}~${b}`))
    .join(" ");
}

const block = (a: number, b: number): Step => ({ kind: "block", pair: { a, b } });
const newAddress = (member: number): Step => ({ kind: "new-address", member });

test.for(["server", "ipv4-server", "forwarded", "tunnelled"] as const)(
  "a member with the role %s must relay while it runs",
  (role) => {
    const world = serverAndLaptops(role, "home", "cafe");
    expect(required(world)).toBe("0-1 0-2 1~2");
    expect(required(world, { kind: "kill", member: 0 })).toBe("");
  },
);

test("any common neighbour must relay, but relays do not chain", () => {
  const world = serverAndLaptops("server", "home", "home", "cafe");
  expect(required(world, block(0, 1))).toBe("0~1 0-2 1-2 0-3 2~3");
});

test("two members lose each other only if both get new addresses while apart", () => {
  const world = serverAndLaptops("server", "cloud");
  const unblock: Step = { kind: "unblock", pair: { a: 0, b: 1 } };
  expect(required(world, newAddress(0), newAddress(1))).toBe("0-1");
  expect(required(world, block(0, 1), newAddress(0), unblock)).toBe("0-1");
  expect(required(world, block(0, 1), newAddress(0), newAddress(1), unblock)).toBe("");
});

test("a member behind NAT needs a third member or an announced address to find a server that moved", () => {
  expect(required(serverAndLaptops("server", "home"), newAddress(0))).toBe("");
  expect(required(serverAndLaptops("forwarded", "home"), newAddress(0))).toBe("0-1");
  expect(required(serverAndLaptops("server", "home", "cloud"), newAddress(0))).toBe("0-1 0-2 1-2");
});

test("IPv6 counts if both have it and the target listens on it", () => {
  expect(required(serverAndLaptops("ipv4-server", "dualStack"), newAddress(0))).toBe("0-1");
  expect(required(serverAndLaptops("server", "dualStack", "home"))).toBe("0-1 0-2 1~2");
});

test("a laptop that comes home must go direct again", () => {
  const world = serverAndLaptops("server", "home", "home");
  const leave: Step = { kind: "move", member: 2, place: places.cafe };
  expect(required(world, leave)).toBe("0-1 0-2 1~2");
  expect(required(world, leave, { ...leave, place: places.home })).toBe("0-1 0-2 1-2");
});

test("status may complain only about members that need not work", () => {
  const problem = { code: "MEMBER_FAILED", message: "node-2 has failed" };
  expect(isFalseAlarm(problem, [1], 3)).toBe(false);
  expect(isFalseAlarm(problem, [2], 3)).toBe(true);
  expect(isFalseAlarm({ code: "SYNC_STALLED", message: "" }, [1, 2], 3)).toBe(true);
  expect(isFalseAlarm({ code: "FAULTS_ENABLED", message: "" }, [1, 2], 3)).toBe(false);
});

test("from the office, only its LAN and the website can be dialled", () => {
  const plain = serverAndLaptops("forwarded", "office", "office", "cloud");
  const world = withOffice(plain, "squid", { server: "nginx", hasPeerPort: true });
  expect(required(world)).toBe("0-1 0-2 1-2 0-3 1~3 2~3");
  expect(required(world, { kind: "kill", member: 0 })).toBe("1-2");
  expect(expectationOf(world).overTcp).toEqual([
    { a: 1, b: 2 },
    { a: 0, b: 3 },
  ]);
});

test("a server with only a website must be reached from anywhere, and over TCP on its LAN", () => {
  const plain = serverAndLaptops("forwarded", "cafe", "flat");
  const world = withOffice(plain, "squid", { server: "nginx", hasPeerPort: false });
  expect(required(world)).toBe("0-1 0-2 1~2");
  expect(expectationOf(world).overTcp).toEqual([{ a: 0, b: 2 }]);
});

test("a member learns where another has gone from a third that it meets later", () => {
  const world = serverAndLaptops("server", "cloud", "cloud");
  const stop = (member: number): Step => ({ kind: "kill", member });
  const start = (member: number): Step => ({ kind: "start", member });
  const apart = [stop(2), newAddress(1), stop(1)];
  const later = [newAddress(2), stop(0), start(1)];
  expect(required(world, ...apart, start(2), ...later)).toBe("1-2");
  expect(required(world, ...apart, stop(0), start(2), newAddress(2), start(1))).toBe("");
});

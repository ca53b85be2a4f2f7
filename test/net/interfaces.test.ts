import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { interfaceAddresses } from "../../src/net/interfaces.ts";

test("the interfaces are read once in each turn of the event loop", async () => {
  const first = interfaceAddresses();
  expect(interfaceAddresses()).toBe(first);
  await nextTurn();
  expect(interfaceAddresses()).not.toBe(first);
});

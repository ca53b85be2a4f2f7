import { expect, test } from "vitest";
import { followNamespace } from "../../src/client/follow.ts";
import { CoterieError } from "../../src/core/errors.ts";

test("a snapshot that keeps breaking off is requested ever less often", async () => {
  const requestedMs: number[] = [];
  async function* stream() {
    requestedMs.push(performance.now());
    yield { type: "counter", key: "a", value: 1 };
    throw new CoterieError("OVERLOADED", "the daemon is busy");
  }
  for await (const _ of followNamespace({ stream } as never, "default", {}))
    if (requestedMs.length === 4) break;
  // The pauses are 100, 200 and 400 ms.
  expect(requestedMs[3]! - requestedMs[2]!).toBeGreaterThan(350);
});

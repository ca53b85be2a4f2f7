/** Which findings of a health check become a service's published cause of failure. */
import { expect, onTestFinished, test } from "vitest";
import type { Clock } from "../../../../src/core/ports.ts";
import type { Finding } from "../../../../src/features/programs/services/health-finding.ts";
import { HealthChecker } from "../../../../src/features/programs/services/health.ts";
import { serviceLimits } from "../../../../src/features/programs/services/limits.ts";
import { parseExposedService } from "../../../../src/features/programs/services/local-services.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { silentLog } from "../../../../harness/silent-log.ts";
import { httpProgram } from "./fixture.ts";

/** Checks a program that gives these answers in turn. No real time passes between checks, or before a timeout. */
async function check(...answers: (number | "late")[]) {
  const done = Promise.withResolvers<void>();
  let timeOut: () => void;
  const { address } = await httpProgram((_, response) => {
    const answer = answers.shift()!;
    if (answer === "late") timeOut();
    else response.writeHead(answer).end();
  });
  const clock: Clock = {
    ...systemClock,
    monotonicMs: () => 0,
    after(delayMs, run) {
      if (delayMs !== serviceLimits.healthIntervalMs) timeOut = run;
      else if (answers.length > 0) queueMicrotask(run);
      else done.resolve();
      return () => undefined;
    },
  };
  const settings = {
    tcp: address,
    health: "http:/",
    healthTimeoutMs: serviceLimits.healthAnswerMsMax,
  };
  const service = parseExposedService("notes", settings, () => expect.unreachable());
  const published: (Finding | undefined)[] = [];
  const checker: HealthChecker = new HealthChecker(service, {
    clock,
    log: silentLog,
    onHealthChange: () => void published.push(checker.failure),
  });
  onTestFinished(() => checker.stop());
  await done.promise;
  return { published, accepts: checker.accepts };
}

test("a new cause is published only once it is found twice in a row", async () => {
  expect((await check(500, 502, 503, 502)).published).toEqual([500]);
  expect((await check(500, 502, 502, 502)).published).toEqual([500, 502]);
});

test("a failed program gets connections again once its timeouts alternate with passes", async () => {
  expect(await check(500, "late")).toEqual({ published: [500], accepts: false });
  expect(await check(500, 200, "late", 200, "late")).toEqual({
    published: [500, "late"],
    accepts: true,
  });
});

/** Fails every test during which an invariant is violated. */
import { afterAll, afterEach } from "vitest";
import { takeViolations } from "./violations.ts";

function failOnViolations(): void {
  const claims = takeViolations();
  if (claims.length > 0) throw new Error(`violated invariants: ${claims.join("; ")}`);
}

afterEach(failOnViolations);
// A test's daemons stop after its hooks have run.
afterAll(failOnViolations);

/** Collects the invariants that were violated in this process, and in the commands and daemons that it has started. */
import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { violationsVariable } from "../../src/cli/violations-file.ts";
import { violatedClaims } from "../../src/core/invariant.ts";

const violationsFile = join(tmpdir(), `coterie-violations-${randomUUID()}`);
process.env[violationsVariable] = violationsFile;

/** Returns the claims that were violated since the last call. A test that provokes a violation takes it, or else it fails. */
export function takeViolations(): string[] {
  const claims = new Set(violatedClaims);
  violatedClaims.clear();
  if (existsSync(violationsFile)) {
    for (const line of readFileSync(violationsFile, "utf8").trimEnd().split("\n")) claims.add(line);
    rmSync(violationsFile);
  }
  return [...claims];
}

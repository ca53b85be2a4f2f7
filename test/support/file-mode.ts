import { chmodSync, statSync } from "node:fs";
import { expect } from "vitest";
import { hasModes } from "../../src/host/platform/files/private-files.ts";
import { needsUnix } from "./skipping.ts";

/** On Windows, which has no modes, it only expects the file. */
export function expectMode(path: string, mode: number): void {
  const found = statSync(path).mode & 0o777;
  if (hasModes) expect(found, path).toBe(mode);
}

/** Skips the test on Windows. */
export function setMode(path: string, mode: number): void {
  needsUnix("modes");
  chmodSync(path, mode);
}

import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll } from "vitest";
import { launchPair, type Pair } from "../../../../harness/daemon-pair.ts";

/** Two daemons for all tests of a file. */
export function pairOfFile(): Pair & { readonly folder: string } {
  const pair = {} as Pair & { folder: string };
  beforeAll(async () => {
    pair.folder = realpathSync.native(mkdtempSync(join(tmpdir(), "coterie-test-")));
    Object.assign(pair, await launchPair(pair.folder));
  });
  afterAll(async () => {
    await Promise.all([pair.one.kill(), pair.other.kill()]);
    rmSync(pair.folder, { recursive: true });
  });
  return pair;
}

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { securityReleases } from "../../src/host/platform/runtime.ts";
import { root } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const release = (version: string, security = true): object => ({
  version: `v${version}`,
  security,
});
const known = securityReleases.map((version) => release(version));

test.each([
  ["the known releases", known, 0, /win32-x64: \S+ lacks no/],
  ["an ordinary release", [release("26.100.0", false), ...known], 0, /linux-x64: \S+ lacks no/],
  ["a security release", [release("26.100.0"), ...known], 1, /linux-x64: \S+ lacks 26.100.0/],
  ["one that doctor lacks", [release("26.14.0"), ...known], 1, /runtime.ts: \S+ lacks 26.14.0/],
  ["an empty list", [], 1, /has no security release of Node 26/],
])("the pins are compared with %s", (_case, releases, code, text) => {
  const file = join(temporaryFolder(), "index.json");
  writeFileSync(file, JSON.stringify(releases));
  const words = [join(root, "scripts/node-advisories.ts"), file];
  const { status, stdout, stderr } = spawnSync(process.execPath, words, { encoding: "utf8" });
  expect(stdout + stderr).toMatch(text);
  expect(status).toBe(code);
});

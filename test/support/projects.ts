/** Sorts test files into Vitest projects by their names. CONTRIBUTING.md says when each project runs. */
import { globSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";

interface Project {
  readonly name: string;
  readonly files: string[];
  /** Whether the files run with their long variants (suite.ts). */
  readonly isLong: boolean;
}

const root = join(import.meta.dirname, "../..");
const testFiles = globSync("{test,bench}/**/*.test.ts", { cwd: root }).map((file) =>
  file.replaceAll("\\", "/"),
);

/** Returns the files named `x.NAME.test.ts`, or `x.test.ts` for `fast`. */
function filesOf(name: string): string[] {
  const ending = name === "fast" ? ".test.ts" : `.${name}.test.ts`;
  return testFiles.filter((file) => !basename(file, ending).includes("."));
}

function hasLongVariants(file: string): boolean {
  return readFileSync(join(root, file), "utf8").includes("harness/suite.ts");
}

/** The slow suite is divided by folder, so that each part is short. The first match wins, and `core` has the rest. */
const slowParts: Record<string, RegExp> = {
  releases: /^test\/(compat|migrations|releases)\//,
  files: /^test\/features\/files\//,
  features: /^test\/features\//,
  daemon: /^test\/daemon\//,
  testnet: /^test\/testnet\//,
};

function partOf(file: string): string {
  return Object.entries(slowParts).find(([, folders]) => folders.test(file))?.[0] ?? "core";
}

const slowFiles = [...filesOf("slow"), ...["fast", "ci"].flatMap(filesOf).filter(hasLongVariants)];

export const projects: readonly Project[] = [
  ...["fast", "ci"].map((name) => ({ name, files: filesOf(name), isLong: false })),
  ...["install", "install.slow", "root", "root.slow", "roaming", "wine"].map((name) => ({
    name,
    files: filesOf(name),
    isLong: true,
  })),
  ...Array.from(Map.groupBy(slowFiles, partOf), ([part, files]) => ({
    name: `slow:${part}`,
    files,
    isLong: true,
  })),
];

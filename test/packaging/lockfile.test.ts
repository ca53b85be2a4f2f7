import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Component } from "../../scripts/sbom.ts";

type Entry = { integrity?: string };

const read = (path: string): string =>
  readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");
const text = read("package-lock.json");
const packagesWhere = (matches: (entry: Entry) => boolean): string[] =>
  Object.entries<Entry>(JSON.parse(text).packages).flatMap(([path, entry]) =>
    path !== "" && matches(entry) ? path : [],
  );

test("the packages of all platforms are locked by hash", () => {
  expect(packagesWhere(({ integrity }) => integrity === undefined)).toEqual([]);
});

test("the SBOM lists each package of hyperdht's lockfile", () => {
  const { "": _root, ...pinned } = JSON.parse(
    read("packaging/hyperdht/package-lock.json"),
  ).packages;
  const { components } = JSON.parse(read("dist/sbom.cdx.json")) as { components: Component[] };
  const missing = Object.entries<{ version: string }>(pinned).filter(
    ([path, { version }]) =>
      !components.some(
        (each) => path.endsWith(`node_modules/${each.name}`) && each.version === version,
      ),
  );
  expect(missing.map(([path]) => path)).toEqual([]);
  expect(components.find(({ name }) => name === "hyperdht")?.scope).toBe("optional");
  expect(components.filter(({ licenses }) => !licenses[0].expression)).toEqual([]);
});

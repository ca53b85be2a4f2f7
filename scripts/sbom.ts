/**
 * A software bill of materials in CycloneDX 1.5, since `npm audit` cannot see bundled packages. It has no timestamp and no serial
 * number, so that builds are reproducible.
 */
import { readFileSync } from "node:fs";
import { type Manifest, readManifest } from "./licences.ts";

export const sbomFile = "sbom.cdx.json";

export type Component = {
  readonly type: "library" | "application";
  readonly name: string;
  readonly version: string;
  readonly purl: string;
  /** Marks a package that is not shipped, but installed on request. */
  readonly scope?: "optional";
  readonly licenses: readonly [{ readonly expression: string }];
};

export function componentOf(folder: string): Component {
  return libraryOf(readManifest(folder));
}

/** The packages that an npm lockfile pins. */
export function optionalComponentsOf(lockfile: string): Component[] {
  const { packages } = JSON.parse(readFileSync(lockfile, "utf8")) as {
    packages: Record<string, Omit<Manifest, "name">>;
  };
  const { "": _root, ...pinned } = packages;
  return Object.entries(pinned).map(([path, entry]) => {
    const name = path.split("node_modules/").at(-1)!;
    return { ...libraryOf({ name, ...entry }), scope: "optional" };
  });
}

function libraryOf({ name, version, license }: Manifest): Component {
  const purl = `pkg:npm/${name.replace("@", "%40")}@${version}`;
  return { type: "library", name, version, purl, licenses: [{ expression: license }] };
}

/** The text of the file for the package in `root`. If a package is listed twice, the last entry counts. */
export function sbomOf(root: string, components: readonly Component[]): string {
  const sbom = {
    bomFormat: "CycloneDX",
    specVersion: "1.5",
    version: 1,
    metadata: { component: { ...componentOf(root), type: "application" } },
    components: [...new Map(components.map((each) => [each.purl, each])).values()],
  };
  return `${JSON.stringify(sbom, undefined, 2)}\n`;
}

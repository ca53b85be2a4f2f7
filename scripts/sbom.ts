/**
 * A software bill of materials in CycloneDX 1.5, since `npm audit` cannot see bundled packages. It has no timestamp and no serial
 * number, so that builds are reproducible.
 */
import { readManifest } from "./licences.ts";

export const sbomFile = "sbom.cdx.json";

export type Component = {
  readonly type: "library" | "application";
  readonly name: string;
  readonly version: string;
  readonly purl: string;
  readonly licenses: readonly [{ readonly expression: string }];
};

export function componentOf(folder: string): Component {
  const { name, version, license } = readManifest(folder);
  const purl = `pkg:npm/${name.replace("@", "%40")}@${version}`;
  return { type: "library", name, version, purl, licenses: [{ expression: license }] };
}

/** The text of the file for the package in `root`. */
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

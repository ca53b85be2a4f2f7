/** The documentation that Debian's policy asks of a package. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "fflate";
import { fileTime } from "./archive.ts";
import { manualPages } from "./manual.ts";

/** Debian requires an address. The project has none, so this one is in a reserved domain (RFC 2606). */
export const maintainer = "The Coterie contributors <no-address@coterie.invalid>";

/** Returns the files by their paths in the package. */
export async function debianDocuments(
  root: string,
  version: string,
): Promise<Map<string, string | Uint8Array>> {
  const read = (name: string): string => readFileSync(join(root, name), "utf8");
  const files = new Map<string, string | Uint8Array>([
    ["usr/share/doc/coterie/copyright", copyright(read("LICENSE-MIT"))],
    ["usr/share/doc/coterie/changelog.gz", compress(changelog(version))],
    ["usr/share/doc/coterie/NEWS.gz", compress(read("CHANGELOG.md"))],
  ]);
  for (const [name, text] of await manualPages(version))
    files.set(`usr/share/man/man1/${name}.gz`, compress(text));
  return files;
}

const compress = (text: string): Uint8Array => gzipSync(Buffer.from(text), { level: 9, mtime: 0 });

function copyright(mitLicence: string): string {
  return `You may use Coterie under the MIT License below, or under the Apache License,
Version 2.0, which is in /usr/share/common-licenses/Apache-2.0.

The package includes Node.js and libraries by other authors. Their copyright
notices and licences are in /usr/lib/coterie/licences.txt.

${mitLicence}`;
}

/** The entry has the same fixed time as the files, so that builds are reproducible. */
function changelog(version: string): string {
  const date = new Date(fileTime * 1_000).toUTCString().replace("GMT", "+0000");
  return `coterie (${version}) unstable; urgency=medium

  * The release notes are in /usr/share/doc/coterie/NEWS.gz.

 -- ${maintainer}  ${date}
`;
}

/** Writes the archive that src/host/process/late-files.ts reads. */
import { createHash } from "node:crypto";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { deflateRawSync } from "node:zlib";
import { type ArchiveIndex, archiveName, buildIdBytes } from "../src/host/process/late-files.ts";

/** `files` has the contents by their paths within `dist`. The build's id also covers the modules in `dist`. */
export function writeLateArchive(dist: string, files: ReadonlyMap<string, string | Buffer>): void {
  const index: ArchiveIndex = {};
  const deflated: Buffer[] = [];
  const hash = createHash("sha256");
  let end = 0;
  for (const [path, content] of files) {
    const bytes = deflateRawSync(content, { level: 9 });
    index[path] = [end, (end += bytes.length)];
    deflated.push(bytes);
    hash.update(content);
  }
  for (const name of globSync("*.js", { cwd: dist }).toSorted())
    hash.update(readFileSync(join(dist, name)));
  const header = `${hash.digest("hex").slice(0, buildIdBytes)}${JSON.stringify(index)}\n`;
  writeFileSync(join(dist, archiveName), Buffer.concat([Buffer.from(header), ...deflated]));
}

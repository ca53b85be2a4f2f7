/** Searches whole directories for a secret. */
import fs from "node:fs";
import { join } from "node:path";
import { ifPresent } from "../../src/host/files.ts";

/** The files that contain the bytes, also as hexadecimal or base64 text. */
export function filesWith(secret: string | Buffer, files: ReadonlyMap<string, Buffer>): string[] {
  const bytes = Buffer.from(secret);
  const shifted = [0, 1, 2].map((skip) => bytes.subarray(skip).toString("base64").slice(0, -4));
  const forms = [bytes, bytes.toString("hex"), ...shifted.filter(({ length }) => length >= 8)];
  return [...files].flatMap(([path, content]) =>
    forms.some((form) => content.includes(form)) ? path : [],
  );
}

export function readAll(...directories: string[]): Map<string, Buffer> {
  const entries = directories.flatMap((path) =>
    fs.readdirSync(path, { recursive: true, withFileTypes: true }),
  );
  const paths = entries
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
  return new Map(
    paths.map((path) => [path, ifPresent(() => fs.readFileSync(path), Buffer.alloc(0))]),
  );
}

/** A short notation for contents and versions, for tables of worked cases. */
import {
  absent,
  bytesId,
  type Content,
  directory,
  hashOf,
} from "../../../../src/features/files/folders/model/content.ts";
import type { Version } from "../../../../src/features/files/folders/model/planner.ts";

/** `a` is a file with that text, `a*` the same as a program, `/` a directory, `-` nothing, and `-a` the deletion of `a`. */
export function contentOf(text: string): Content {
  if (text === "/") return directory;
  if (text === "-") return absent;
  if (text.startsWith("-")) return { kind: "deleted", removed: bytesId(contentOf(text.slice(1))) };
  const data = text.replace(/\*$/, "");
  return { kind: "file", hash: hashOf(data), size: data.length, isExecutable: data !== text };
}

/** `a@A2B1` has the content `a`, and includes two writes by A and one by B. */
export function versionOf(text: string): Version {
  const [content, stamps = ""] = text.split("@") as [string, string?];
  const vector = Object.fromEntries(Array.from(stamps.matchAll(/(\D)(\d)/g), (at) => at.slice(1)));
  return { content: contentOf(content), vector, author: "A", atMs: 0, mtimeMs: 0, isMerge: false };
}

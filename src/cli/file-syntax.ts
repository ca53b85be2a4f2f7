import { existsSync } from "node:fs";
import { expandHome } from "../host/data-dir/data-dir.ts";
import { quote } from "./next-steps.ts";
import type { Output } from "./output.ts";

/** Warns that a value of `@FILE`, which curl and Consul read from that file, is only text here. */
export function warnOfFileSyntax(out: Output, value: string | undefined): void {
  // Looking for a path such as \\host\share would make Windows connect to that host.
  const path = /^@(?![\\/][\\/?])(.+)$/.exec(value ?? "")?.[1];
  if (path === undefined) return;
  const warning = `warning: ${value} is taken as text; to store a file, use --file ${quote(path)}`;
  // Scripts may store handles such as @ann, and a sentence may begin with one.
  if (existsSync(expandHome(path))) out.noteUnlessJson(warning);
  else if (!path.includes(" ")) out.noteOnTerminal(warning);
}

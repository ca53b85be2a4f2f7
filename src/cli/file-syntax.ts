import { existsSync, statSync } from "node:fs";
import { CoterieError } from "../core/errors.ts";
import { expandHome } from "../host/data-dir/data-dir.ts";
import { quote } from "./next-steps.ts";
import type { Output } from "./output.ts";

/** curl and Consul read a value of `@FILE` from that file, but here it would be text. Throws `USAGE` if there is such a file. */
export function checkFileSyntax(out: Output, value: string | undefined): void {
  // Looking for a path such as \\host\share would make Windows connect to that host.
  const path = /^@(?![\\/][\\/?])(.+)$/.exec(value ?? "")?.[1];
  if (path === undefined) return;
  const useFile = `to store a file, use --file ${quote(path)}`;
  const file = expandHome(path);
  if (existsSync(file) && !statSync(file).isDirectory()) {
    throw new CoterieError("USAGE", `${value} may mean the file ${path}, or that text`, {
      hint: `${useFile}; to store the text, give - as the value and pipe it in`,
    });
  }
  // Scripts may store handles such as @ann, and a sentence may begin with one.
  if (!path.includes(" ")) out.noteOnTerminal(`warning: ${value} is taken as text; ${useFile}`);
}

/** The daemon's hints name commands. A program gets the method instead, where there is one. Runs in browsers too. */
import { CoterieError } from "../core/errors.ts";
import type { Client } from "./client.ts";

const rewordings: readonly (readonly [command: RegExp, method: string])[] = [
  [/coterie council create (\S+) --voters A,B,C$/, 'createCouncil("$1", voters)'],
  [/coterie (?:council ls|status|doctor)$/, "status()"],
  [/`coterie members`|coterie members$/, "members()"],
  [/coterie invite --untrusted$/, "invite({ untrusted: true })"],
  [/--timeout\b/, "timeoutMs"],
  [/--data-dir\b/, "dataDir"],
];

export function withProgramHints(client: Client): Client {
  return {
    ...client,
    request: (name, ...input) => client.request(name, ...input).catch(rethrowForProgram),
  };
}

/** Throws the error, or a copy of it with another hint. */
export function rethrowForProgram(error: unknown): never {
  if (!(error instanceof CoterieError) || error.hint === undefined) throw error;
  let { hint } = error;
  for (const [command, method] of rewordings) hint = hint.replace(command, method);
  if (hint === error.hint) throw error;
  throw new CoterieError(error.code, error.message, { hint, cause: error.cause });
}

import { Writable } from "node:stream";
import { CommandContext } from "../../src/cli/context.ts";

/** A context whose output is dropped, for commands that run others. */
export function silent({ io }: Pick<CommandContext, "io">): CommandContext {
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });
  const stdout = nowhere as unknown as NodeJS.WriteStream;
  return new CommandContext({ ...io, stdout }, { json: true });
}

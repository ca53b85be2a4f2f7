/** Runs commands of a feature against an API server that starts before the tests of the file and stops after them. */
import type { TSchema } from "typebox";
import { afterAll, beforeAll, expect } from "vitest";
import { type Fake, startFake, temporaryFolder } from "./cli-process.ts";
import { runPiped } from "../../harness/cli-terminal.ts";
import { expectSchema } from "./schema-check.ts";

export function featureCommands() {
  const folder = temporaryFolder();
  let fake: Fake;
  beforeAll(async () => {
    fake = await startFake(folder.path);
  });
  afterAll(async () => {
    await fake.stop();
    folder[Symbol.dispose]();
  });

  const here = (...words: string[]) => runPiped(words, folder.path);
  const outOf = async (...words: string[]): Promise<string> => {
    const { code, out, err } = await here(...words);
    expect({ words, code, err }).toEqual({ words, code: 0, err: "" });
    return out;
  };
  /** The command prints one JSON document on one line, of this shape. */
  const expectJson = async (command: string, shape: TSchema): Promise<void> => {
    const out = await outOf(...command.split(" "), "--json");
    expect(out.trimEnd().split("\n")).toHaveLength(1);
    expectSchema(shape, JSON.parse(out));
  };
  return { folder, here, outOf, expectJson };
}

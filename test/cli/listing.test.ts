import { expect, test } from "vitest";
import { runPiped } from "../../harness/cli-terminal.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

test("a listing that fails prints no half of a JSON document", async () => {
  for (const words of [["kv"], ["counter"], ["set"], ["log"], ["doc"]]) {
    const { code, out, err } = await runPiped([...words, "ls", "--json"], temporaryFolder());
    expect({ words, code, out }).toEqual({ words, code: 3, out: "" });
    expect(JSON.parse(err)).toHaveProperty("error.code", "NOT_RUNNING");
  }
});

import { expect, test } from "vitest";
import type { CommandContext } from "../../src/cli/context.ts";
import { warnOfTakenName } from "../../src/daemon/commands/taken-name.ts";

test("a machine that joins under the name of two members is not told to remove just the first", async () => {
  const members = ["aaaaaaaa", "bbbbbbbb", "cccccccc"].map((end, index) => {
    return { peerId: `12D3KooW${end}`, name: "nas", self: index === 2 };
  });
  const notes: string[] = [];
  await warnOfTakenName({
    client: { request: async () => ({ members, problems: [] }) },
    out: { noteUnlessJson: (text: string) => notes.push(text) },
    runnable: (text: string) => text,
  } as unknown as CommandContext);
  expect(notes.slice(0, 3)).toEqual([
    "warning: the name nas is taken, by nas …aaaaaaaa, nas …bbbbbbbb",
    expect.stringMatching(/replaces nas …aaaaaaaa, .* members remove aaaaaaaa$/),
    expect.stringMatching(/replaces nas …bbbbbbbb, .* members remove bbbbbbbb$/),
  ]);
});

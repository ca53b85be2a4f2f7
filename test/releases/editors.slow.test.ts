/** Editors and daemons of the last release beside those of this build. */
import { expect, onTestFinished, test } from "vitest";
import { root, until } from "../../harness/daemon-process.ts";
import { namedDaemons } from "../support/named-daemons.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { type BoundText, openEditorOf } from "../../harness/releases/editor-library.ts";

const key = "minutes";

test("editors of the last release and this build converge on daemons of both, across restarts", async () => {
  const old = buildRelease(lastRelease);
  const { daemons, start, stop } = await namedDaemons(["ann", "bob"], { ann: old });
  const editors: (BoundText & { readonly member: string; readonly isOld: boolean })[] = [];
  for (const [member, { client }] of daemons) {
    for (const build of [old, root]) {
      const editor = await openEditorOf(build, client, key);
      onTestFinished(() => editor.binding.destroy());
      editors.push({ ...editor, member, isOld: build === old });
    }
  }
  const expectText = async (expected: string): Promise<void> => {
    const texts = () => editors.map(({ text }) => text.toJSON());
    await expect.poll(texts, { timeout: 60_000 }).toEqual(editors.map(() => expected));
    await until("all is sent", () => editors.every(({ binding }) => !binding.hasUnsent));
    for (const { client } of daemons.values())
      expect((await client.request("GET /v1/doc/{ns}/{key}", { ns: "default", key })).text).toBe(
        expected,
      );
  };
  // The old editor merges unsent edits by words, so it has a line of its own. The new ones share a clause.
  const lines = ["ann:", "甲乙丙丁", "bob:"];
  const typeAll = (round: number): void => {
    for (const [index, { text, member, isOld }] of editors.entries()) {
      const marks = isOld ? [`${member}:`] : member === "ann" ? ["甲", "丙"] : ["乙", "丁"];
      const word = isOld ? ` w${round}` : String.fromCodePoint(0x5000 + 10 * round + index);
      for (const mark of marks) {
        text.insert(text.toJSON().indexOf(mark) + mark.length, word);
        for (const [at, line] of lines.entries()) lines[at] = line.replace(mark, mark + word);
      }
    }
  };
  editors[0]!.text.insert(0, lines.join("\n-\n"));
  await expectText(lines.join("\n-\n"));

  for (const [round, member] of ["ann", "bob", "bob", "ann"].entries()) {
    await (round < 2 ? stop(member) : daemons.get(member)!.kill());
    typeAll(round);
    await until("only the editors of the stopped daemon wait", () => {
      return editors.every((editor) => editor.binding.hasUnsent === (editor.member === member));
    });
    await start(member);
    await expectText(lines.join("\n-\n"));
  }
});

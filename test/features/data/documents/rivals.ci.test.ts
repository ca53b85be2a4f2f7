/** `doc edit` on real members, which change the same values. */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { namedDaemons } from "../../../support/named-daemons.ts";

/** Each has a key, a text, its old value and the one that both members write. */
const equalEdits = [
  ["debug.json", '{\n  "debug": %\n}\n', "false", "true"],
  ["costs.csv", "item,price,day\nrent,%,friday\n", "900", "950"],
  ["letter", "You owe me % euros.\n", "100", "200"],
] as const;

const config = (port: string): string => `{\n  "name": "web",\n  "port": ${port}\n}\n`;

test("equal edits apply once, and rival ones are refused until a member has corrected them", async () => {
  const { folder, attempt, run, start, stop } = await namedDaemons(["ann", "bob", "cat"]);
  const fileOf = (name: string, key: string): string => join(folder, `${name}-${key}`);
  const edit = async (name: string, key: string, text?: string): Promise<string> => {
    if (text !== undefined) writeFileSync(fileOf(name, key), text);
    await run(name, `doc edit ${key}`, fileOf(name, key));
    return readFileSync(fileOf(name, key), "utf8");
  };
  /** Returns the error, and the commands in it. */
  const refusal = async (name: string, line: string, file: string) => {
    const read = (): string | false => existsSync(file) && readFileSync(file, "utf8");
    const before = read();
    const { code, err } = await attempt(name, line, file);
    expect([code, read()], err).toEqual([1, before]);
    const commands = Array.from(err.matchAll(/`[^`]*?(doc edit [^`]+)`/g), (match) => match[1]!);
    return { err, commands };
  };
  const texts = [
    ["online", config("8080")],
    ["apart", config("8080")],
    ...equalEdits.map(([key, text, old]) => [key, text.replace("%", old)]),
  ] as const;
  for (const [key, text] of texts) await edit("ann", key, text);
  await run("ann", "sync --all");
  for (const [key] of texts) await edit("bob", key);
  await edit("cat", "apart");

  await edit("ann", "online", config("8081"));
  await run("ann", "sync --with bob");
  const his = fileOf("bob", "online");
  writeFileSync(his, config("9090"));
  const online = await refusal("bob", "doc edit online", his);
  expect(online.err).toContain(
    `the file's line 3: «  "port": 9090», the document's line 3: «  "port": 8081»`,
  );
  renameSync(his, `${his}.mine`);
  await run("bob", online.commands[0]!);
  expect(readFileSync(his, "utf8")).toBe(config("8081"));

  const editAll = async (name: string, port: string): Promise<void> => {
    await edit(name, "apart", config(port));
    for (const [key, text, , value] of equalEdits) await edit(name, key, text.replace("%", value));
  };
  await Promise.all([stop("bob"), stop("cat")]);
  await editAll("ann", "8081");
  await stop("ann");
  await start("bob");
  await editAll("bob", "9090");
  await Promise.all([start("ann"), start("cat")]);
  for (const name of ["ann", "bob"]) await run(name, "sync --all");
  for (const [key, text, , value] of equalEdits)
    for (const name of ["ann", "bob", "cat"])
      expect(await edit(name, key)).toBe(text.replace("%", value));

  const both = /line 3: « +"port": (?:8081 9090|9090 8081)»/;
  for (const name of ["ann", "bob", "cat"])
    expect((await refusal(name, "doc edit apart", fileOf(name, "apart"))).err).toMatch(both);
  const fresh = join(folder, "fresh");
  expect((await refusal("cat", "doc export apart -o", fresh)).err).toMatch(both);
  expect(await attempt("cat", "doc get apart")).toMatchObject({
    code: 0,
    err: expect.stringMatching(both),
  });
  const { commands } = await refusal("cat", "doc edit apart", fresh);
  await run("cat", commands[0]!);
  expect(readFileSync(fresh, "utf8")).toMatch(/8081 9090|9090 8081/);
  writeFileSync(fresh, config("9090"));
  await run("cat", commands[1]!);
  await run("cat", "sync --all");
  for (const name of ["ann", "bob", "cat"]) expect(await edit(name, "apart")).toBe(config("9090"));
});

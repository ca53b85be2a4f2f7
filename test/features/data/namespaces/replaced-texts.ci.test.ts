import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { namedDaemons } from "../../../support/named-daemons.ts";

test("a forced purge deletes the texts that doc edit has kept of that namespace, and no others", async () => {
  const { attempt, folder, run } = await namedDaemons(["ann"]);
  const replaced = join(folder, "ann", "edits", "replaced");
  const texts = (): string[] =>
    readdirSync(replaced)
      .map((name) => readFileSync(join(replaced, name), "utf8"))
      .toSorted();
  for (const ns of ["@hr", "@pay", "@unused"]) await run("ann", `namespace create ${ns}`);
  await run("ann", "namespace purge @unused --force");
  for (const ns of ["@hr", "@pay", "default"]) {
    for (const text of [ns, "new"]) {
      writeFileSync(join(folder, `${ns}.txt`), text);
      await run("ann", `doc edit -n ${ns} plan`, join(folder, `${ns}.txt`));
    }
  }
  expect((await attempt("ann", "namespace purge @pay")).code).not.toBe(0);
  expect(texts()).toEqual(["@hr", "@pay", "default"]);
  await run("ann", "namespace purge @pay --force");
  expect(texts()).toEqual(["@hr", "default"]);

  await run("ann", "namespace rm @hr --yes");
  const [copy] = (await run("ann", "namespace ls --removed")).split("\t");
  await run("ann", `namespace purge ${copy} --force`);
  expect(texts()).toEqual(["default"]);
});

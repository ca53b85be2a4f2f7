/** A lone laptop runs for a moment with a clock that is a year behind, under libfaketime. */
import { randomBytes } from "node:crypto";
import { globSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { foundGroup, type Laptop, switchOff, switchOn } from "../support/laptops.ts";
import { soon } from "../support/named-daemons.ts";

const removedOn = async (laptop: Laptop): Promise<string[]> =>
  (await laptop.run<{ removed: { name: string }[] }>("namespace ls --removed")).removed.map(
    ({ name }) => name.split(".")[0]!,
  );

test("what is replaced or removed while the clock is a year behind gets its days", async (context) => {
  const [ann, bob] = await foundGroup(context, ["ann", "bob"], { firstPort: 17_731 });
  const notes = `${ann.dataDir}-notes`;
  const file = join(notes, "plan.md");
  /** Saves a version that only the folder's history has afterwards, and returns its file there. */
  const displace = async (content: Buffer): Promise<string> => {
    const before = displaced();
    writeFileSync(file, content);
    await ann.run("folder restore", file);
    await expect.poll(displaced, soon).toHaveLength(before.length + 1);
    return displaced().find((path) => !before.includes(path))!;
  };
  const displaced = (): string[] => globSync(join(notes, ".coterie", "history", "*"));
  mkdirSync(notes);
  writeFileSync(file, "text");
  await ann.run("folder add --name notes", notes);
  await ann.run("folder verify notes");
  for (const name of ["@early", "@pay"]) {
    await ann.run(`namespace create ${name}`);
    await ann.run(`kv put -n ${name} key value`);
  }
  await ann.run("namespace rm @early --yes");
  const early = await displace(randomBytes(1_100_000));
  await switchOff(bob);
  ann.setClock(-365);
  const late = await displace(randomBytes(1_200_000));
  await ann.run("namespace rm @pay --yes");
  await switchOff(ann);

  // The earlier removal and version are due, and show that a neighbour has confirmed the time.
  await switchOn(40, ann, bob);
  await expect.poll(() => removedOn(ann), soon).not.toContain("@early");
  await ann.stop();
  await ann.start(40);
  await expect.poll(displaced, soon).not.toContain(early);
  expect([await removedOn(ann), displaced()]).toEqual([["@pay"], [late]]);
  await switchOff(ann, bob);
  await switchOn(80, ann, bob);
  await expect.poll(() => removedOn(ann), soon).toEqual([]);
});

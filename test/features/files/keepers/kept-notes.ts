/** A group in which ann has the folder `notes` and the namespace `@pay`, both sealed on vps. All laptops may write them. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { keeperGroup } from "./group.ts";

export type KeptNotes = Awaited<ReturnType<typeof keptNotes>>;

/** The other laptops are admins, and have joined nothing yet. */
export async function keptNotes(others: readonly string[] = []) {
  const builds: Record<string, string> = {};
  const group = await keeperGroup(["ann", ...others], builds);
  const { notesOf, run, start, untilPrints } = group;
  const write = (laptop: string, name: string, content: string | Uint8Array = name): void => {
    mkdirSync(notesOf(laptop), { recursive: true });
    writeFileSync(join(notesOf(laptop), name), content);
  };
  /** The texts of a laptop's files, by name. */
  const filesOf = (laptop: string): Record<string, string> =>
    Object.fromEntries(
      readdirSync(notesOf(laptop))
        .filter((name) => name !== ".coterie")
        .map((name) => [name, readFileSync(join(notesOf(laptop), name), "utf8")]),
    );
  /** Waits until the keeper and the laptop have each other's changes. */
  const seal = async (laptop: string, ...what: string[]): Promise<void> => {
    for (const each of what.length > 0 ? what : ["--folder notes", "-n @pay"])
      await run(laptop, `sync ${each} --with vps --timeout 60s`);
  };
  const joinBoth = async (laptop: string): Promise<void> => {
    await untilPrints(laptop, "keeper ls", /@pay[^]*notes/);
    await run(laptop, "folder join notes", notesOf(laptop));
    await run(laptop, "namespace join @pay");
    await seal(laptop);
  };
  /** Starts a member that is neither an admin nor untrusted. */
  const admit = async (name: string): Promise<void> => {
    const { ticket } = JSON.parse(await run("ann", "--json invite")) as { ticket: string };
    await start(name, ["--name", name, "--join", ticket]);
    await untilPrints("ann", "--json members", `"name":"${name}"`);
  };
  write("ann", "first");
  await run("ann", "folder add --name notes", notesOf("ann"));
  await run("ann", "namespace create @pay --write all");
  await run("ann", "kv put -n @pay first 1");
  for (const name of ["notes", "@pay"]) await run("ann", `keeper add ${name} vps`);
  await seal("ann");
  return { ...group, admit, builds, filesOf, joinBoth, seal, write };
}

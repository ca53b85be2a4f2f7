/** Ann's laptop has the only readable copy of the folder `notes`, and vps keeps it. New machines have nothing but the root key. */
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { coterie } from "../../../../harness/coterie-command.ts";
import { soon } from "../../../support/named-daemons.ts";
import { write } from "../../../../harness/folder-of-test.ts";
import { keeperGroup } from "./group.ts";

export async function onlyLaptop(
  files: Record<string, string | Uint8Array>,
  builds: Record<string, string> = {},
) {
  const group = await keeperGroup(["ann"], builds);
  const { folder, notesOf, rootKey, run } = group;
  const seal = (name = "ann"): Promise<string> =>
    run(name, "sync --folder notes --with vps --timeout 60s");
  /** Resolves with the result of `keeper recover` on a new machine. */
  const recoverOn = async (name: string) => {
    const options = { dataDir: join(folder, name), input: rootKey, endsWithinMs: 60_000 };
    const { ticket } = JSON.parse(await run("vps", "--json invite --recovery")) as {
      ticket: string;
    };
    onTestFinished(async () => void (await coterie(["down"], options)));
    const up = `up --detach --no-mdns --listen /ip4/127.0.0.1/tcp/0 --name ${name} --join ${ticket} --root-key`;
    await coterie(up.split(" "), options);
    return coterie(["keeper", "recover", "notes", "--root-key"], options);
  };
  /** A new member changes who has access, so ann writes a checkpoint. */
  const checkpoint = async (guest: string): Promise<void> => {
    const [first] = group.sealedFiles().filter((path) => path.includes("commit-"));
    const { ticket } = JSON.parse(await run("ann", "--json invite")) as { ticket: string };
    await group.start(guest, ["--name", guest, "--join", ticket]);
    await expect.poll(group.sealedFiles, soon).not.toContain(first);
    await group.stop(guest);
    await seal();
  };
  write(notesOf("ann"), files);
  await run("ann", "folder add --name notes", notesOf("ann"));
  await run("ann", "keeper add notes vps");
  await seal();
  return { ...group, checkpoint, recoverOn, seal };
}

/** What releases store since 0.8.0: a keeper's sealed copies of a folder and a private namespace, in a network of their own. */
import { createHash } from "node:crypto";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { recordingIn } from "./recording.ts";

/** The paths of the network's parts in an unpacked fixture. */
export const sealedPartsOf = (folder: string) => ({
  laptop: join(folder, "sealed", "laptop"),
  vps: join(folder, "sealed", "vps"),
  notes: join(folder, "sealed", "notes"),
  rootKey: join(folder, "sealed", "root-key"),
});

/** The folder's files in the end. The large one has several blocks, which do not compress. */
export const sealedFiles: Readonly<Record<string, string>> = {
  "plan.md": "second",
  "相册/é.txt": "renamed",
  large: createHash("shake256", { outputLength: 150_000 }).update("large").digest("hex"),
};

/** The log has several commits, with a replaced, a renamed and a deleted file. Since 0.9.0, its history has a section. */
export async function writeSealedCopy(build: string, folder: string): Promise<void> {
  const { notes, rootKey } = sealedPartsOf(folder);
  await using group = recordingIn(join(folder, "sealed"), build);
  const run = (line: string) => group.run("laptop", line);
  const write = (files: Readonly<Record<string, string>>): void => {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(notes, path)), { recursive: true });
      writeFileSync(join(notes, path), text);
    }
  };
  const { client } = await group.launch("laptop", 17_406);
  writeFileSync(rootKey, (await group.attempt("laptop", "network root-key")).out);
  const { ticket } = await client.request("POST /v1/invite", { query: { untrusted: true } });
  await group.run("vps", "config set keeper.quota 1GiB");
  await group.launch("vps", 17_407, ["--join", ticket]);
  const invitation = await client.request("POST /v1/invite");
  await group.launch("guest", 17_412, ["--join", invitation.ticket]);
  for (const name of [/vps/, /guest/]) await group.untilPrints("laptop", "members", name);
  write({ "plan.md": "first", "相册/old": "renamed", gone: "gone", large: sealedFiles["large"]! });
  await run(`folder add ${notes} --name notes --read guest`);
  await run("namespace create @pay");
  await run("kv put -n @pay salary first");
  await run("keeper add notes vps --history 90d");
  await run("keeper add @pay vps");
  await run("sync --with vps");
  rmSync(join(notes, "gone"));
  await run("sync --with vps");
  // The loss of a reader causes a checkpoint, which moves the deleted file from the log into a section.
  await run("namespace deny @notes guest --yes");
  await group.untilPrints("laptop", "--json status", /"keepers.checkpoints":[1-9]/);
  await run("members remove guest --yes");
  write({ "plan.md": "second" });
  renameSync(join(notes, "相册/old"), join(notes, "相册/é.txt"));
  await run("kv put -n @pay salary second");
  await run("counter add -n @pay visits 7");
  await run("sync --with vps");
}

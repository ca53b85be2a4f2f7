/** What releases store since 0.8.0: a keeper's sealed copies of a folder and a private namespace, in a network of their own. */
import { createHash } from "node:crypto";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { coterie, coterieJson } from "../support/coterie-command.ts";
import { type DaemonProcess, launchDaemon, until } from "../support/daemon-process.ts";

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

/** The log has several commits, with a replaced, a renamed and a deleted file. */
export async function writeSealedCopy(build: string, folder: string): Promise<void> {
  const { laptop, vps, notes, rootKey } = sealedPartsOf(folder);
  const daemons: DaemonProcess[] = [];
  const run = (line: string) => coterieJson(line.split(" "), { build, dataDir: laptop });
  const launch = async (dataDir: string, port: number, words: string[]) => {
    const listen = ["--listen", `/ip4/127.0.0.1/tcp/${port}`];
    daemons.push(await launchDaemon({ build, dataDir, words: [...listen, ...words] }));
  };
  const write = (files: Readonly<Record<string, string>>): void => {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(notes, path)), { recursive: true });
      writeFileSync(join(notes, path), text);
    }
  };
  try {
    await launch(laptop, 17_406, ["--name", "laptop"]);
    const { client } = daemons[0]!;
    const shown = await coterie(["network", "root-key"], { build, dataDir: laptop });
    writeFileSync(rootKey, shown.out);
    const { ticket } = await client.request("POST /v1/invite", { query: { untrusted: true } });
    await coterieJson(["config", "set", "keeper.quota", "1GiB"], { build, dataDir: vps });
    await launch(vps, 17_407, ["--name", "vps", "--join", ticket]);
    await until("the keeper has joined", async () => {
      const { members } = await client.request("GET /v1/members");
      return members.some(({ name }) => name === "vps");
    });
    write({
      "plan.md": "first",
      "相册/old": "renamed",
      gone: "gone",
      large: sealedFiles["large"]!,
    });
    await run(`folder add ${notes} --name notes`);
    await run("namespace create @pay");
    await run("kv put -n @pay salary first");
    for (const name of ["notes", "@pay"]) await run(`keeper add ${name} vps`);
    await run("sync --with vps");
    write({ "plan.md": "second" });
    renameSync(join(notes, "相册/old"), join(notes, "相册/é.txt"));
    rmSync(join(notes, "gone"));
    await run("kv put -n @pay salary second");
    await run("counter add -n @pay visits 7");
    await run("sync --with vps");
  } finally {
    for (const daemon of daemons) daemon.signal("SIGTERM");
    await Promise.all(daemons.map(({ ended }) => ended));
  }
}

/** What releases store since 0.2.0: a private namespace, a sharded one, key history, a folder and an export. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "../../src/client/client.ts";
import { coterieJson } from "../../harness/coterie-command.ts";
import { type DaemonProcess, until } from "../../harness/daemon-process.ts";

/** `folder` has an unpacked network. */
export const hasPrivateData = (folder: string): boolean =>
  existsSync(join(folder, "namespaces.json"));

/** A member's directory of the folder `notes`. */
export const notesOf = (folder: string, name: string): string => join(folder, `${name}-notes`);

/** Waits until `check` returns true without throwing. */
const eventually = (what: string, check: () => Promise<boolean>) =>
  until(what, () => check().catch(() => false), 45_000);

export const untilFileHas = (path: string, text: string) =>
  eventually(`${path} has ${text}`, async () => readFileSync(path, "utf8") === text);

/** Ann and Ben share `@pay` and the folder, to which Cat has no access. Two of the three hold `@metrics`. */
export async function writePrivateData(
  daemons: readonly DaemonProcess[],
  build: string,
  folder: string,
): Promise<void> {
  const run = (member: number, line: string) =>
    coterieJson(line.split(" "), { build, dataDir: daemons[member]!.info.dataDir });
  const [ofAnn, ofBen] = [notesOf(folder, "ann"), notesOf(folder, "ben")];
  mkdirSync(join(ofAnn, "drafts"), { recursive: true });
  for (const path of ["plan.md", "drafts/é.bin", "gone"]) writeFileSync(join(ofAnn, path), "first");
  await run(0, "namespace create @pay --read ben");
  await run(0, `folder add ${ofAnn} --name notes --write ben`);
  await run(0, "namespace create @metrics --write all --copies 2");
  await eventually("@metrics is placed", async () => {
    const views = await Promise.all(daemons.map(({ client }) => namespaceOn(client, "@metrics")));
    return views.every(({ placement: at }) => at?.available === 2 && at.members.length === 2);
  });
  await run(1, "namespace join @pay");
  await run(1, `folder join notes ${ofBen}`);
  for (const ns of ["default", "@pay", "@metrics"])
    for (const value of ["first", "second"]) await run(0, `kv put -n ${ns} edited ${value}`);
  await untilFileHas(join(ofBen, "gone"), "first");
  rmSync(join(ofAnn, "gone"));
  writeFileSync(join(ofAnn, "plan.md"), "second");
  await untilFileHas(join(ofBen, "plan.md"), "second");
  await eventually("the deletion has arrived", async () => {
    const notes = await daemons[1]!.client.request("GET /v1/folders/{name}", { name: "notes" });
    return notes.files === 2 && notes.state === "idle";
  });
  await run(0, `export ${join(folder, "ann.export")}`);
  for (const [part, read] of Object.entries(privateData)) {
    const found = await Promise.all(daemons.map(({ client }) => read(client)));
    writeFileSync(join(folder, `${part}.json`), JSON.stringify(found));
  }
}

const namespaceOn = (client: Client, ns: string) =>
  client.request("GET /v1/namespaces/{ns}", { ns });

const privateNames = ["@pay", "@metrics", "@notes"];

/** How to read it back. Backups have the namespaces, but no history. */
export const privateData = {
  async namespaces(client: Client): Promise<object> {
    const all = await Promise.all(privateNames.map((ns) => namespaceOn(client, ns)));
    return all.map(({ rules, digest, placement }) => [rules, digest, placement?.copies ?? null]);
  },
  async history(client: Client): Promise<object> {
    const history: Record<string, object> = {};
    for (const ns of ["default", ...privateNames]) {
      if (ns !== "default" && (await namespaceOn(client, ns)).digest === null) continue;
      history[ns] = await (ns === "@notes"
        ? client.request("GET /v1/folders/{name}/history", { name: "notes", query: { path: "" } })
        : client.request("GET /v1/history/{ns}/{key}", { ns, key: "edited" }));
    }
    return history;
  },
};

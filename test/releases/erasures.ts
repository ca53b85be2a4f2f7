/** What releases store since 0.9.0: erasures of every type, a hold of unseen work, an undo and a removed namespace. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { valueBody } from "../../src/api/client/client.ts";
import type { Client } from "../../src/client/client.ts";
import { erasableTypes } from "../../src/features/data/erasure-schema.ts";
import type { DaemonProcess } from "../../harness/daemon-process.ts";
import { recordingIn } from "./recording.ts";

export const erasedNamespaces = ["default", "@pay"];

/** The items of the log `erased`. Lines repeat, and together they need several parts in the history. */
export const erasedLines = Array.from({ length: 40 }, (_, at) => `${at % 3}`.repeat(10_000));

/** Lists all erasures that a member has. */
export async function readErasures(client: Client): Promise<object> {
  const found: Record<string, object> = {};
  for (const ns of erasedNamespaces) {
    for (const type of erasableTypes) {
      const { items } = await client.request("GET /v1/erasures/{ns}", { ns, query: { type } });
      found[`${ns} ${type}`] = items;
    }
  }
  return found;
}

const text = (content: string) => valueBody({ kind: "text", bytes: Buffer.from(content) });

async function writeAllTypes({ client }: DaemonProcess, ns: string): Promise<void> {
  const at = { ns, key: "erased" };
  for (const line of erasedLines)
    await client.request("POST /v1/log/{ns}/{key}", { ...at, ...text(line) });
  await client.request("PUT /v1/multi/{ns}/{key}", { ...at, ...text("one") });
  await client.request("POST /v1/doc/{ns}/{key}/edit", {
    ...at,
    json: { edits: [[0, 0, "笔记"]] },
  });
}

/** Ann and Ben are in `erasures/` of the fixture, with what they read in `erasures/expected.json`. */
export async function writeErasures(build: string, fixture: string): Promise<void> {
  const folder = join(fixture, "erasures");
  mkdirSync(folder, { recursive: true });
  await using group = recordingIn(folder, build);
  const { launch, run, untilPrints } = group;
  const ann = await launch("ann", 17_408, ["--enable-faults"]);
  const { ticket } = await ann.client.request("POST /v1/invite");
  const ben = await launch("ben", 17_409, ["--join", ticket]);
  const sync = async (): Promise<void> => {
    for (const name of ["ann", "ben"]) await run(name, "sync");
  };
  await untilPrints("ann", "members", /ben/);
  for (const ns of ["@pay", "@removed"]) {
    await run("ann", `namespace create ${ns} --write ben`);
    await untilPrints("ben", "namespace ls", new RegExp(ns));
    await run("ben", `namespace join ${ns}`);
  }
  await run("ann", "kv put -n @removed salary 5");

  for (const ns of erasedNamespaces) {
    await writeAllTypes(ann, ns);
    await run("ann", `record set -n ${ns} erased title=paint`);
    await run("ben", `record set -n ${ns} erased done:=true`);
    for (const name of ["ann", "ben"]) {
      await run(name, `set add -n ${ns} erased ${name} both`);
      for (const key of ["erased", "undone"]) await run(name, `counter add -n ${ns} ${key} 50`);
    }
  }
  await sync();
  for (const ns of erasedNamespaces) {
    const at = { ns, key: "erased" };
    await ann.client.request("DELETE /v1/multi/{ns}/{key}", at);
    await ann.client.request("DELETE /v1/record/{ns}/{key}", at);
    await ann.client.request("DELETE /v1/counter/{ns}/{key}", at);
    await ann.client.request("DELETE /v1/log/{ns}/{key}", at);
    await ann.client.request("DELETE /v1/doc/{ns}/{key}", at);
    await run("ann", `set rm -n ${ns} erased ann ben both`);
    await ann.client.request("DELETE /v1/counter/{ns}/{key}", { ns, key: "undone" });
    await run("ann", `counter undo -n ${ns} undone`);
  }
  await run("ann", "counter add imported 3");
  await run("ann", `export ${join(folder, "ann.export")} -n default`);
  await run("ann", "counter add imported 4");
  await run("ann", `import ${join(folder, "ann.export")}`);
  await run("ann", "namespace rm @removed --yes");

  // Ann deletes a log without having seen Ben's last item.
  await run("ann", "log append unseen first");
  await sync();
  await ann.client.request("PUT /v1/faults", { json: { blockedPeers: [ben.info.peerId] } });
  await run("ben", "log append unseen second");
  await ann.client.request("DELETE /v1/log/{ns}/{key}", { ns: "default", key: "unseen" });
  await ann.client.request("PUT /v1/faults", { json: { blockedPeers: [] } });
  await untilPrints("ben", "--json log history unseen", /"unseen":true/);
  await sync();
  const found = await Promise.all([ann, ben].map(({ client }) => readErasures(client)));
  writeFileSync(join(folder, "expected.json"), JSON.stringify(found));
}

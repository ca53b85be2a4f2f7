/** What a keeper and a denied reader can learn, with real daemons. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { expect, test } from "vitest";
import { fromHex } from "../../../../src/core/hex.ts";
import { parseKeyFile } from "../../../../src/core/identity.ts";
import { hashOf } from "../../../../src/features/files/folders/model/content.ts";
import { openBlock } from "../../../../src/features/files/keepers/format/blocks.ts";
import {
  decodeCommit,
  type SignedCommit,
} from "../../../../src/features/files/keepers/format/commit.ts";
import { ageEnvelopes } from "../../../../src/features/files/keepers/format/envelopes.ts";
import {
  type BlockRef,
  decodeRecords,
} from "../../../../src/features/files/keepers/format/records.ts";
import { soon } from "../../../support/named-daemons.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";
import { keeperGroup, type KeeperGroup } from "./group.ts";
import { allAnswers, foundIn, namesAndContents, secret } from "../../../support/planted-secrets.ts";

const MiB = 1024 * 1024;

test("a keeper's directory, log and API have no name, key, content or hash", async () => {
  const group = await keeperGroup(["ann", "bob"]);
  const { daemons, folder, notesOf, run, sealedFiles, stop } = group;
  const [fileName, directory, content] = [`${secret()}密`, secret(), secret()];
  const [key, value, element, item] = [secret(), secret(), secret(), secret()];
  const large = randomBytes(3 * MiB);
  const inApi = { key, value, element, item, fileName, directory };
  const planted = {
    ...inApi,
    content,
    hash: fromHex(hashOf(Buffer.from(content))),
    chunk: large.subarray(MiB, MiB + 32),
    chunkHash: fromHex(hashOf(large.subarray(MiB, 2 * MiB))),
  };
  for (const name of ["ann", "vps"]) await run(name, "logs --set-level trace");
  write(notesOf("ann"), { [`${directory}/${fileName}`]: content, large });
  await run("ann", "folder add --name notes --write all", notesOf("ann"));
  await run("ann", "namespace create @pay --write all");
  for (const name of ["notes", "@pay"]) await run("ann", `keeper add ${name} vps`);
  for (const line of [
    `kv put ${key} ${value}`,
    `set add ${key} ${element}`,
    `log append ${key} ${item}`,
  ])
    await run("ann", `${line} -n @pay`);
  await run("ann", "sync --with vps");
  // Bob reads through the keeper, and the denial then causes a checkpoint.
  await stop("ann");
  await run("bob", "folder join notes", notesOf("bob"));
  await expect.poll(() => treeOf(notesOf("bob")), soon).toEqual(treeOf(notesOf("ann")));
  await group.start("ann");
  await run("ann", "namespace deny @pay bob --yes");
  await run("ann", "sync --with vps");
  await run("ann", "keeper verify notes");
  expect(Buffer.concat(sealedFiles().map((path) => readFileSync(path))).length).toBeGreaterThan(
    large.length,
  );

  const values = { ns: ["@pay", "@notes", "sys", "default"] };
  const answersOf = (name: string) => allAnswers(daemons.get(name)!.info.socketPath, values);
  const [ofKeeper, ofHolder] = await Promise.all([answersOf("vps"), answersOf("ann")]);
  expect(foundIn(ofKeeper, planted)).toEqual([]);
  expect(foundIn(ofHolder, inApi)).toEqual(Object.keys(inApi));

  await Promise.all([stop("vps"), stop("ann")]);
  const log = daemons.get("vps")!.log();
  expect(log.map(({ level }) => level)).toContain("debug");
  const onKeeper = [...namesAndContents(join(folder, "vps")), Buffer.from(JSON.stringify(log))];
  expect(foundIn(onKeeper, planted)).toEqual([]);
  const onHolder = [join(folder, "ann"), notesOf("ann")].flatMap(namesAndContents);
  expect(foundIn(onHolder, planted)).toEqual(Object.keys(planted));
});

/** A member that gets hold of the keeper's disk again and again, and remembers every key that it has learned. */
function snoop({ daemons, folder, sealedFiles }: KeeperGroup, name: string) {
  const seed = parseKeyFile("identity", readFileSync(join(folder, name, "identity.key"), "utf8"));
  const keeper = daemons.get("vps")!.info.peerId;
  const known: BlockRef[] = [];
  return async (): Promise<{ envelopes: number; plaintexts: Buffer[] }> => {
    const files = new Map(sealedFiles().map((path) => [path, readFileSync(path)]));
    const plaintexts: Uint8Array[] = [];
    for (const [path, bytes] of files) {
      if (!basename(path).startsWith("commit-")) continue;
      const scope = basename(dirname(path)).slice(0, 64);
      const { sealed } = decodeCommit({ scope, keeper }, bytes) as SignedCommit;
      const plain = await ageEnvelopes.open([seed], sealed);
      if (plain === undefined) continue;
      plaintexts.push(plain);
      known.push(...decodeRecords(plain).flatMap((each) => ("blocks" in each ? each.blocks : [])));
    }
    const envelopes = plaintexts.length;
    for (const bytes of files.values())
      for (const { key, offset, length } of known)
        plaintexts.push(
          openBlock({ key, sealed: bytes.subarray(offset, offset + length) }) ?? Buffer.of(),
        );
    return { envelopes, plaintexts: plaintexts.map((each) => Buffer.from(each)) };
  };
}

test("a denied reader's key opens what was sealed before, and nothing that was sealed later", async () => {
  const group = await keeperGroup(["ann"]);
  const { notesOf, run, start, untilPrints } = group;
  await start("eve", ["--name", "eve", "--join", (await run("ann", "invite")).trim()]);
  await untilPrints("ann", "members", "eve");
  const earlier = { name: secret(), content: secret(), value: secret() };
  const later = { laterName: secret(), laterContent: secret(), laterValue: secret() };
  const planted = { ...earlier, ...later };
  const save = async (name: string, content: string, value: string): Promise<void> => {
    write(notesOf("ann"), { [name]: content });
    await run("ann", `kv put -n @pay key ${value}`);
    await run("ann", "sync --with vps");
  };
  write(notesOf("ann"), { first: "" });
  await run("ann", "folder add --name notes --read eve", notesOf("ann"));
  await run("ann", "namespace create @pay --read eve");
  for (const name of ["notes", "@pay"]) await run("ann", `keeper add ${name} vps`);
  await save(earlier.name, earlier.content, earlier.value);
  const byEve = snoop(group, "eve");
  expect(foundIn((await byEve()).plaintexts, planted)).toEqual(Object.keys(earlier));

  for (const name of ["@notes", "@pay"]) await run("ann", `namespace deny ${name} eve --yes`);
  await save(later.laterName, later.laterContent, later.laterValue);
  const { envelopes, plaintexts } = await byEve();
  expect(envelopes).toBe(0);
  expect(foundIn(plaintexts, later)).toEqual([]);
  expect(foundIn((await snoop(group, "ann")()).plaintexts, later)).toEqual(Object.keys(later));
});

/** Two laptops that are never up together share all kinds of data through a keeper, and nobody runs `sync`. */
import { randomBytes } from "node:crypto";
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { soon } from "../../../support/named-daemons.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";
import { keeperGroup } from "./group.ts";

const byAnn = [
  "kv put kept 值",
  "kv put gone soon",
  "kv put owner ann --multi",
  "kv put former ann --multi",
  "counter add visits 5",
  "counter add reset 5",
  "set add fruits apple pear",
  "record set task title=paint done:=false",
  "record set dropped title=no",
  "log append scratch line",
];
const byBob = [
  "kv del gone",
  "kv put owner bob --multi",
  "kv del former --multi",
  "counter add visits 2",
  "counter del reset",
  "set rm fruits apple",
  "record unset task done",
  "record rm dropped",
  "log append diary last",
  "log del scratch",
  "doc del draft",
];
/** Enough for a compaction. */
const diary = Array.from({ length: 300 }, (_, day) => `day ${day}`);

test("a folder and every data type pass between laptops that never meet", async () => {
  const group = await keeperGroup(["ann", "bob"]);
  const { daemons, details, folder, notesOf, run, start, stop, untilPrints, untilSettled } = group;
  const inPay = (name: string, line: string, ...paths: string[]): Promise<string> =>
    run(name, `${line} -n @pay`, ...paths);
  const editDocument = (name: string, key: string, text: string): Promise<string> => {
    write(folder, { [`${name}-${key}`]: text });
    return inPay(name, `doc edit ${key}`, join(folder, `${name}-${key}`));
  };
  const digestOf = async (name: string) => (await details(name, "@pay")).digest;
  const exportOf = async (name: string): Promise<unknown[]> => {
    const lines = (await inPay(name, "export")).trim().split("\n");
    return lines.slice(1, -1).map((line) => JSON.parse(line));
  };
  /** Stops the laptop once the keeper has all, and starts the other. Resolves with the digest that it had. */
  const handOver = async (from: string, to: string, files: number) => {
    const notes = () =>
      daemons.get(from)!.client.request("GET /v1/folders/{name}", { name: "notes" });
    await expect.poll(notes, soon).toMatchObject({ files, state: "idle" });
    await untilSettled(from);
    const digest = await digestOf(from);
    await stop(from);
    await start(to);
    return digest;
  };

  await stop("bob");
  const [ofAnn, ofBob] = [notesOf("ann"), notesOf("bob")];
  write(ofAnn, { "计划/一.md": "第一", large: randomBytes(2_500_000), empty: "", gone: "x" });
  await run("ann", "folder add --name notes --write bob", ofAnn);
  await run("ann", "namespace create @pay --write bob");
  await Promise.all(["notes", "@pay"].map((name) => run("ann", `keeper add ${name} vps`)));
  for (const line of byAnn) await inPay("ann", line);
  await editDocument("ann", "plan", "one\n");
  await editDocument("ann", "draft", "never mind\n");
  write(folder, { diary: diary.join("\n") });
  await inPay("ann", "log append diary --lines", `--file=${join(folder, "diary")}`);
  // Each entry counts with over 256 bytes, so only a compacted log is this small.
  const usedBytes = async () => (await details("ann", "@pay")).bytes;
  await expect.poll(usedBytes, soon).toBeLessThan(diary.length * 256);
  const exported = await exportOf("ann");
  const digestOfAnn = await handOver("ann", "bob", 4);

  await untilPrints("bob", "keeper ls", /@pay[^]*notes/);
  await run("bob", "namespace join @pay");
  await run("bob", "folder join notes", ofBob);
  await expect.poll(() => treeOf(ofBob), soon).toEqual(treeOf(ofAnn));
  await expect.poll(() => digestOf("bob"), soon).toBe(digestOfAnn);
  expect(await exportOf("bob")).toEqual(exported);
  for (const line of byBob) await inPay("bob", line);
  await inPay("bob", "doc edit plan", join(folder, "bob-plan"));
  await editDocument("bob", "plan", "one\ntwo\n");
  write(ofBob, { "计划/一.md": "第二" });
  renameSync(join(ofBob, "large"), join(ofBob, "计划", "大"));
  rmSync(join(ofBob, "gone"));
  for (const name of ["大", "一.md"])
    await untilPrints("bob", `folder history ${join(ofBob, "计划", name)}`, "\tbob\t");
  const exportedByBob = await exportOf("bob");
  await handOver("bob", "ann", 3);

  await expect.poll(() => treeOf(ofAnn), soon).toEqual(treeOf(ofBob));
  // The digests soon differ, since ann takes the field that bob has unset out of her entry.
  await expect.poll(() => exportOf("ann"), soon).toEqual(exportedByBob);
  expect(await exportOf("ann")).toMatchObject([
    { type: "register", key: "kept", value: "值" },
    { type: "multi", key: "owner", values: [{ value: "bob" }] },
    {
      type: "record",
      key: "task",
      fields: expect.not.objectContaining({ done: { value: false } }),
    },
    { type: "counter", key: "visits", value: "7" },
    { type: "set", key: "fruits", element: "pear" },
    ...[...diary, "last"].map((value) => ({ type: "log", key: "diary", value })),
    { type: "doc", key: "plan", text: "one\ntwo\n" },
  ]);
});

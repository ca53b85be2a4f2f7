import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { DroppedValues } from "../../../../src/features/data/export/dropped-values.ts";
import { parseLine } from "../../../../src/features/data/export/format.ts";
import { type Entry, mergeClasses } from "../../../../src/state/format/entry.ts";
import { withLifetime } from "../../../../src/state/format/extensions.ts";
import { register, stampOf, wallMs } from "../../../../harness/state.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

function valueOf(entry: Entry, namespace = "default") {
  const none = new Uint8Array(0);
  return { namespace, entry, stamp: stampOf(wallMs), writer: none, hash: none };
}

function newSaver(folder: string, aheadMs = 0) {
  let nowMs = wallMs + aheadMs;
  return new DroppedValues({
    folder,
    clock: { wallMs: () => (nowMs += 1_000) },
    retainedMs: () => nowMs - aheadMs,
    origin: { network: "home", node: "ann" },
    limits: { fileBytes: 1_000, folderBytes: 5_000 },
  });
}

test("dropped values are saved as an export, without those that have expired", async () => {
  const folder = join(temporaryFolder(), "dropped");
  const multi = (text: string) => {
    return { ...register("m", text), class: mergeClasses.multiValue, type: "multi" };
  };
  await newSaver(folder).save([
    valueOf(register("k", "v")),
    valueOf(multi("one"), "shares"),
    valueOf(multi("two"), "shares"),
    valueOf(withLifetime(register("expired", "v"), 1)),
    valueOf(withLifetime(register("expiring", "v"), 3_600_000)),
  ]);
  const text = readFileSync(join(folder, readdirSync(folder)[0]!), "utf8");
  expect(text.trimEnd().split("\n").map(parseLine)).toMatchObject([
    { kind: "header" },
    { namespace: "default", item: { type: "register", key: "k" } },
    { namespace: "dropped-shares", item: { type: "multi", values: { length: 2 } } },
    { item: { key: "expiring", expiresAt: expect.any(Number) } },
    { kind: "end", entries: 3 },
  ]);
});

test("a wall clock that is a year ahead does not take a value for expired", async () => {
  const folder = join(temporaryFolder(), "dropped");
  const value = valueOf(withLifetime(register("expiring", "v"), 3_600_000));
  await newSaver(folder, 365 * 86_400_000).save([value]);
  expect(readFileSync(join(folder, readdirSync(folder)[0]!), "utf8")).toContain("expiring");
});

test("a full folder keeps its files, and takes more once the user has cleared it", async () => {
  const folder = join(temporaryFolder(), "dropped");
  const saver = newSaver(folder);
  const save = async (count: number): Promise<void> => {
    for (let key = 0; key < count; key++) await saver.save([valueOf(register(`key ${key}`, "v"))]);
  };
  await expect(save(100)).rejects.toMatchObject({ code: "STORE_FULL" });
  const files = readdirSync(folder).map((name) => join(folder, name));
  expect(files.reduce((sum, file) => sum + statSync(file).size, 0)).toBeLessThan(5_300);
  expect(files.map((file) => readFileSync(file, "utf8")).join("")).toContain("key 0");
  rmSync(folder, { recursive: true });
  await save(1);
});

test("a save that fails says so", async () => {
  const folder = join(temporaryFolder(), "dropped");
  writeFileSync(folder, "");
  await expect(newSaver(folder).save([valueOf(register("k", "v"))])).rejects.toThrow(
    "cannot write",
  );
});

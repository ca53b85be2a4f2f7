import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { damagedStorePrefix } from "../../src/host/data-dir/data-dir.ts";
import { openDatabase } from "../../src/host/sqlite.ts";
import { systemClock } from "../../src/host/system.ts";
import { openState } from "../../src/daemon/open-state.ts";
import { repairState } from "../../src/daemon/repair-state.ts";
import { ensureNode } from "../../src/daemon/setup.ts";
import { registerEntry } from "../../src/crdt/register.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const value = "a value that occurs nowhere else";

test("a store that is damaged again and again does not fill the disk", async () => {
  const { node } = await ensureNode({ dataDir: join(temporaryFolder(), "node") });
  const file = join(node.paths.store, "data.db");
  const keptFiles: string[] = [];
  for (let times = 0; times < 6; times++) {
    const { state, store } = openState(node);
    const entry = registerEntry("a", { kind: "text", bytes: Buffer.from(value) });
    state.author.write([{ namespace: "default", entries: [entry] }], systemClock.wallMs());
    await store.close();
    writeFileSync(file, readFileSync(file, "latin1").replaceAll(value, "A".repeat(32)), "latin1");
    keptFiles.push((await repairState(node))!.keptIn);
  }
  const kept = readdirSync(node.paths.store).filter((name) => name.startsWith(damagedStorePrefix));
  expect(kept.map((name) => join(node.paths.store, name))).toEqual([
    keptFiles[0],
    ...keptFiles.slice(-2),
  ]);
});

test("a checkpoint that a full disk has interrupted is no damage", async () => {
  const { node } = await ensureNode({ dataDir: join(temporaryFolder(), "node") });
  await openState(node).store.close();
  const file = join(node.paths.store, "data.db");
  // while this is open, the log stays beside the file, as on a full disk
  using database = openDatabase(file);
  database.exec(
    "INSERT INTO large VALUES (x'ff', zeroblob(100000)); DELETE FROM large WHERE key = x'ff'",
  );
  // another process, since closing the file here would release SQLite's locks
  const announcePages = `const fs = require("fs"); fs.writeSync(fs.openSync(process.argv[1], "r+"), Buffer.of(0, 0, 1, 0), 0, 4, 28)`;
  execFileSync(process.execPath, ["-e", announcePages, file]);
  expect(await repairState(node)).toBeUndefined();
});

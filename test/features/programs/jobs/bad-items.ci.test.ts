/** One file or result of a batch is bad. The others are delivered, the bad one is named, and the exit code is 5. */
import fs, { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Prng } from "../../../../sim/engine/prng.ts";
import { damageFile, rewriteUnnoticed } from "../../../../sim/rot/small-file-damage.ts";
import { BatchRecord } from "../../../../src/features/programs/jobs/commands/batch-record.ts";
import { lendingRefusal } from "../../../../src/host/platform/refusals.ts";
import { codedError } from "../../../support/coded-error.ts";
import { soon } from "../../../support/named-daemons.ts";
import { nodeOfTest } from "../../../support/node-of-test.ts";
import { replaceBuiltins } from "../../../support/replace-builtins.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { slowTest } from "../../../../harness/suite.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

skipAllFor(lendingRefusal);

/** Too large to be inline or cached, and easy to find in a pack. */
const contentOf = (name: string): string => `<${name}>`.repeat(100_000);

async function batchOf(...names: string[]) {
  const { node, at } = await nodeOfTest();
  mkdirSync(at("in"));
  for (const name of names) writeFileSync(at("in", name), contentOf(name));
  const { peerId } = node.open.info;
  const lend = () => node.run(`lend --to ${peerId} --unsandboxed ${peerId} --when always`);
  const run = (options: string[], ...command: string[]) =>
    node.attempt("run --retries 0 --memory 256MiB --each", at("in"), ...options, "--", ...command);
  const rotInPack = async (text: string): Promise<void> => {
    await node.stop();
    const packs = readdirSync(join(node.dataDir, "blocks")).filter((name) =>
      name.endsWith(".pack"),
    );
    for (const name of packs) {
      rewriteUnnoticed(join(node.dataDir, "blocks", name), (bytes) => {
        // A pack may also have an unused block with the same text.
        for (const offset of [bytes.indexOf(text) + 100, bytes.lastIndexOf(text)])
          if (bytes.includes(text)) bytes[offset]! ^= 1;
      });
    }
    await node.start();
  };
  const untilEnded = () =>
    expect.poll(() => node.run("jobs ls --json"), soon).not.toMatch(/"endedAt":null/);
  return { node, at, lend, run, rotInPack, untilEnded };
}

test("files that are unreadable, too large or unsafely named fail only their own jobs", async () => {
  const { node, at, lend, run } = await batchOf("a", "it's", "rotten", "z");
  await node.run("config set files.quota 16MiB");
  await node.restart();
  await lend();
  writeFileSync(at("in", "huge"), new Prng(1).bytes(17 * 2 ** 20));
  const [{ open }, { createReadStream }] = [fs.promises, fs];
  const check = (path: string): void => {
    if (path === at("in", "rotten")) throw Object.assign(new Error("i/o error"), { code: "EIO" });
  };
  replaceBuiltins(fs.promises, {
    open: async (path, ...rest) => (check(path), open(path, ...rest)),
  });
  replaceBuiltins(fs, {
    createReadStream: (path, options) => (check(path), createReadStream(path, options)),
  });
  const command = ["sh", "-c", "eval head -c 3 {}"];
  const { code, out, err } = await run(["--keep-order"], ...command);
  expect({ code, out }, err).toEqual({ code: 5, out: "<a><z>" });
  for (const text of ["error: huge:", "error: rotten:", `"it's"`, "3 of 5 jobs failed"])
    expect(err).toContain(text);
  rmSync(at("in", "huge"));
  const detached = await run(["--detach"], ...command);
  expect([detached.code, detached.err]).toEqual([5, expect.stringContaining("error: rotten:")]);
});

// A read of a lost block waits some seconds for a member that has it.
slowTest("a job whose stored input is damaged fails, and runs with --resume", async () => {
  const { node, lend, run, rotInPack, untilEnded } = await batchOf("a", "b", "c");
  const command = ["head", "-c", "3", "{}"];
  await run(["--detach"], ...command);
  await rotInPack("<b><b>");
  await lend();
  await untilEnded();
  expect(await node.run("jobs ls --json")).toContain("the stored copy of its input b is damaged");
  const resumed = await run(["--resume", "--keep-order"], ...command);
  expect(resumed).toMatchObject({ code: 0, out: "<a><b><c>" });
  expect(resumed.err).toContain("2 to collect, 1 to run");
});

slowTest.for(["output", "files"])("damaged %s of one job cost only that job", async (part) => {
  const { at, lend, run, rotInPack, untilEnded } = await batchOf("a", "b", "c");
  const options = part === "files" ? ["--out", at("out")] : [];
  const command = ["sh", "-c", `tr abc ABC < {}${part === "files" ? " > {}.out" : ""}`];
  await lend();
  await run([...options, "--detach"], ...command);
  await untilEnded();
  await rotInPack("<B><B>");
  const delivered = (out: string): string[] => {
    const texts = options.length > 0 ? readdirSync(at("out")) : [];
    const all = out + texts.map((name) => readFileSync(at("out", name), "utf8")).join("");
    return ["A", "B", "C"].filter((name) => all.includes(contentOf(name)));
  };
  const first = await run([...options, "--resume"], ...command);
  expect([first.code, delivered(first.out)], first.err).toEqual([5, ["A", "C"]]);
  expect(first.err).toContain("error: b: ");
  const second = await run([...options, "--resume"], ...command);
  expect([second.code, delivered(first.out + second.out)], second.err).toEqual([
    0,
    ["A", "B", "C"],
  ]);
});

test("a damaged record lets a batch remove no file, and stops no other batch", async () => {
  const [dataDir, folder] = [temporaryFolder(), temporaryFolder()];
  const placed = { placed: "out", hash: "1", name: "a", isGood: true };
  const open = (): Promise<BatchRecord> => BatchRecord.open(dataDir, folder, 0);
  (await open()).add([placed, { ...placed, isShared: true }, { ...placed, placed: "later" }]);
  const path = join(dataDir, "batches", readdirSync(join(dataDir, "batches"))[0]!);
  rewriteUnnoticed(path, (bytes) => (bytes[bytes.indexOf("isShared")]! ^= 1));
  expect((await open()).allPlaced()).toEqual([
    { ...placed, isShared: true },
    { ...placed, placed: "later" },
  ]);
  using _ = damageFile(path, "failed read", 0, new Prng(1));
  expect((await codedError(open, "BAD_DATA_DIR")).message).toContain(path);
  const other = await BatchRecord.open(dataDir, temporaryFolder(), Date.now() + 1e10);
  expect(other.others().toArray()).toEqual([]);
});

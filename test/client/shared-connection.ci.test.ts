/** The calls of `connect()` on real daemons that crash, stop, freeze or are of the last release. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { root } from "../../harness/daemon-process.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import type { CoterieError } from "../../src/core/errors.ts";
import { connect, type NodeClient } from "../../src/index.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";
import { needsUnix } from "../support/skipping.ts";

type Kind = {
  write(node: NodeClient, id: string): Promise<unknown>;
  /** The ids of the writes that are stored, each as often as it took effect. A counter knows only their number. */
  read(node: NodeClient): Promise<string[] | number>;
};

const keysOf = async (items: AsyncIterable<{ key: string }>): Promise<string[]> =>
  Array.fromAsync(items, ({ key }) => key);

const kinds: Readonly<Record<string, Kind>> = {
  put: {
    write: (node, id) => node.put("put", id, id),
    read: (node) => keysOf(node.list("put")),
  },
  write: {
    write: (node, id) => node.write("write", { put: { [id]: id } }),
    read: (node) => keysOf(node.list("write")),
  },
  updateRecord: {
    write: (node, id) => node.updateRecord("record", id, { id }),
    read: (node) => keysOf(node.listRecords("record")),
  },
  addToSet: {
    write: (node, id) => node.addToSet("set", "k", id),
    read: (node) => Array.fromAsync(node.listElements("set", "k")),
  },
  appendToLog: {
    write: (node, id) => node.appendToLog("log", "k", id),
    read: async (node) => (await node.readLog<string>("log", "k")).map(({ value }) => value),
  },
  addToCounter: {
    write: (node) => node.addToCounter("counter", "k"),
    read: async (node) => (await node.getCounter("counter", "k")) ?? 0,
  },
};

type Tally = { readonly kind: Kind; made: number; acknowledged: string[]; unknown: string[] };

/** Keeps 64 calls of each kind in flight until the daemon is gone. Each kind has a client, so that none waits for a place. */
async function writeUntilGone(clients: NodeClient[], tallies: readonly Tally[]): Promise<void> {
  const writer = async (node: NodeClient, tally: Tally): Promise<void> => {
    for (;;) {
      const id = String(tally.made++).padStart(8, "0");
      try {
        await tally.kind.write(node, id);
        tally.acknowledged.push(id);
      } catch (error) {
        const { code } = error as CoterieError;
        if (code === "UNKNOWN") tally.unknown.push(id);
        else expect(["NOT_RUNNING", "UNREACHABLE", "SHUTTING_DOWN"]).toContain(code);
        return;
      }
    }
  };
  await Promise.all(
    tallies.flatMap((tally, at) => Array.from({ length: 64 }, () => writer(clients[at]!, tally))),
  );
}

test.each([
  ["kill -9", 3],
  ["a stop", 1],
])(
  "after %s amid 64 calls of each kind, every acknowledged write is there, and none twice",
  async (ending, rounds) => {
    const { folder, daemons, start, stop } = await namedDaemons(["ann"]);
    const tallies = Object.values(kinds).map((kind): Tally => ({
      kind,
      made: 0,
      acknowledged: [],
      unknown: [],
    }));
    const clients = await Promise.all(tallies.map(() => connect(join(folder, "ann"))));
    for (let round = 0; round < rounds; round++) {
      const goals = tallies.map(({ acknowledged }) => acknowledged.length + 200);
      const writing = writeUntilGone(clients, tallies);
      const isBusy = () =>
        tallies.every(({ acknowledged }, at) => acknowledged.length > goals[at]!);
      await expect.poll(isBusy, { ...soon, interval: 7 }).toBe(true);
      await (ending === "kill -9" ? daemons.get("ann")!.kill() : stop("ann"));
      await writing;
      await start("ann");
    }
    for (const [at, name] of Object.keys(kinds).entries()) {
      const { kind, acknowledged, unknown } = tallies[at]!;
      const stored = await kind.read(clients[at]!);
      if (typeof stored === "number") {
        expect(stored, name).toBeGreaterThanOrEqual(acknowledged.length);
        expect(stored, name).toBeLessThanOrEqual(acknowledged.length + unknown.length);
      } else {
        const mayBeThere = new Set(unknown);
        expect(stored, `${name} in order, and once`).toEqual([...new Set(stored)].toSorted());
        const known = stored.filter((id) => !mayBeThere.has(id));
        expect(known, name).toEqual(acknowledged.toSorted());
      }
    }
  },
);

test("a program works with a daemon of the last release, and goes on after its upgrade", async () => {
  const builds = { ann: buildRelease(lastRelease) };
  const { folder, start, stop } = await namedDaemons(["ann"], builds);
  const node = await connect(join(folder, "ann"));
  const useAll = (id: string) =>
    Promise.all(Object.values(kinds).map((kind) => kind.write(node, id)));
  await useAll("old");
  await stop("ann");
  builds.ann = root;
  await start("ann");
  await useAll("upgraded");
  for (const kind of Object.values(kinds))
    expect([["old", "upgraded"], 2]).toContainEqual(await kind.read(node));
});

/** Runs the lines with a connected `node`, and resolves with all that they print once the program has exited by itself. */
async function runProgram(dataDir: string, lines: string): Promise<string> {
  const library = pathToFileURL(join(root, "dist", "index.js"));
  const program = `import { connect } from "${library.href}";
    const node = await connect(process.argv[1]);
    ${lines}`;
  const words = ["--input-type=module", "--eval", program, dataDir];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, words, soon);
  return stdout + stderr;
}

test("a program finishes the calls that it has not awaited, even after disposal, and then exits", async () => {
  const { folder } = await namedDaemons(["ann"]);
  const printed = await runProgram(
    join(folder, "ann"),
    `const { signal } = new AbortController();
    const calls = Array.from({ length: 300 }, (_, at) => node.appendToLog("app", "log", at, { signal }));
    Promise.all(calls).then(() => console.log(process.getActiveResourcesInfo()));
    await node[Symbol.asyncDispose]();`,
  );
  expect(printed.trim()).toBe("[]");
  const items = await (await connect(join(folder, "ann"))).readLog("app", "log");
  expect(items.map(({ value }) => value)).toEqual(Array.from({ length: 300 }, (_, at) => at));
});

test("a program exits once its calls to a frozen daemon have timed out", async () => {
  needsUnix("signals");
  const { folder, daemons } = await namedDaemons(["ann"]);
  const daemon = daemons.get("ann")!;
  onTestFinished(() => daemon.signal("SIGCONT"));
  const printed = await runProgram(
    join(folder, "ann"),
    `process.kill(${daemon.pid}, "SIGSTOP");
    const put = () => node.put("app", "k", new Uint8Array(250_000), { timeoutMs: 100 }).catch(({ code }) => code);
    console.log(...new Set(await Promise.all(Array.from({ length: 100 }, put))), await put());`,
  );
  expect(printed.trim()).toBe("TIMEOUT TIMEOUT");
});

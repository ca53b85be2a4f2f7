/**
 * Rounds of edits, renames and deletions on two real daemons, with partitions, kill -9 and a full disk. `COTERIE_FOLDER_ROUNDS` sets
 * how many. Each line of a file is a token that is written once.
 */
import fs from "node:fs";
import { dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { expect, onTestFailed, test } from "vitest";
import { Prng } from "../../../sim/prng.ts";
import { isConflictCopy } from "../../../src/features/folders/model/paths.ts";
import { errnoOf } from "../../../src/host/files.ts";
import { noSmallDisk, smallDisk } from "../../daemon/small-disk.ts";
import { daemonOfTest } from "../../support/daemon-of-test.ts";
import { joining } from "../../support/daemon-pair.ts";
import type { DaemonProcess, StartOptions } from "../../support/daemon-process.ts";
import { skipAllFor } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { joinFolder, settled, soon, treeOf } from "./folder-of-test.ts";

skipAllFor(noSmallDisk());

const rounds = Number(process.env["COTERIE_FOLDER_ROUNDS"] ?? 10);
const name = "chaos";
const tokensOf = (text: string): string[] => text.match(/t\d{5}/g) ?? [];

/** Works only through calls that tell exactly what they replace, since the daemon changes the files too. */
class User {
  readonly wanted = new Set<string>();
  /** Path and content of what was replaced or removed. */
  readonly dead = new Set<string>();
  /** What was done and which faults came, for the report of a failure. */
  readonly trace: string[] = [];
  readonly #prng: Prng;
  #count = 0;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  note(what: string): void {
    this.trace.push(`${new Date().toISOString()} ${what}`);
  }

  act(root: string): void {
    const prng = this.#prng;
    const files = Object.entries(treeOf(root)).filter(([, text]) => text !== "/");
    const roll = files.length < 6 ? 0 : files.length > 16 ? 9 : prng.below(10);
    try {
      if (roll < 2) return this.#create(root);
      const [path] = prng.pick(files);
      this.note(`${roll < 7 ? "edit" : roll === 7 ? "rename" : "remove"} ${join(root, path)}`);
      if (roll < 7) return this.#edit(root, path);
      const to = roll === 7 ? join(root, this.#newPath(root)) : `${root}.trash`;
      fs.renameSync(join(root, path), to);
      const text = fs.readFileSync(to, "utf8");
      this.dead.add(`${path} ${text}`);
      if (roll > 7) for (const token of tokensOf(text)) this.wanted.delete(token);
    } catch (error) {
      if (!["ENOENT", "ENOSPC"].includes(errnoOf(error) ?? "")) throw error;
    }
  }

  #newToken(): string {
    return `t${String(this.#count++).padStart(5, "0")}`;
  }

  #newPath(root: string): string {
    const path = `${this.#prng.pick(["", "d/", "d/e/"])}${this.#newToken().slice(1)}${this.#prng.pick([".md", ".bin"])}`;
    fs.mkdirSync(dirname(join(root, path)), { recursive: true });
    this.note(`new path ${join(root, path)}`);
    return path;
  }

  #create(root: string): void {
    const tokens = Array.from({ length: 9 }, () => this.#newToken());
    fs.writeFileSync(`${root}.new`, `${tokens.join("\n")}\n`);
    fs.renameSync(`${root}.new`, join(root, this.#newPath(root)));
    for (const token of tokens) this.wanted.add(token);
  }

  #edit(root: string, path: string): void {
    const file = fs.openSync(join(root, path), "r+");
    try {
      const [text, token, line] = [
        fs.readFileSync(file, "utf8"),
        this.#newToken(),
        this.#prng.below(9),
      ];
      fs.writeSync(file, token, 7 * line);
      this.wanted.add(token).delete(tokensOf(text)[line]!);
      this.dead.add(`${path} ${text}`);
    } finally {
      fs.closeSync(file);
    }
  }
}

test(
  `${rounds} rounds lose and resurrect nothing, and list every conflict`,
  { timeout: 120_000 + rounds * 15_000 },
  async () => {
    const [prng, disk, home] = [
      new Prng(rounds),
      await smallDisk(128 * 2 ** 20),
      temporaryFolder(),
    ];
    const places: StartOptions[] = [{ dataDir: join(home, "node") }, disk];
    const paths = places.map(({ dataDir }) => `${dataDir}-files`);
    const roots = paths.map((path, at) => `${places[at]!.seenAt ?? ""}${path}`);
    const daemons: DaemonProcess[] = [];
    const start = async (at: number, ...words: string[]) => {
      daemons[at] = await daemonOfTest({ ...places[at]!, words: ["--enable-faults", ...words] });
    };
    await start(0);
    await start(1, ...(await joining(daemons[0]!)));
    const addresses = daemons.map(({ info }) => info.addresses[0]!.replace(/\/p2p\/.*/, ""));
    fs.mkdirSync(roots[0]!);
    await daemons[0]!.client.request("POST /v1/folders/{name}", {
      name,
      json: { path: paths[0]! },
    });
    await joinFolder(daemons[1]!, name, paths[1]!);
    const partition = (isCut: boolean) =>
      daemons[0]!.client.request("PUT /v1/faults", {
        json: { blockedPeers: isCut ? [daemons[1]!.info.peerId] : [] },
      });
    const user = new User(prng);
    onTestFailed(() => void process.stderr.write(`${user.trace.slice(-120).join("\n")}\n`));
    const copies = new Set<string>();
    let isFull = false;

    for (let round = 1; round <= rounds; round++) {
      const fault = ["partition", "kill", "full", "kill"][round % 4];
      user.note(`round ${round}: ${fault}`);
      if (fault === "partition" || prng.chance(0.3)) await partition(true);
      if (fault === "full" && !isFull) disk.fill(prng.pick([0, 200_000]));
      isFull ||= fault === "full";
      for (let step = 0; step < 8; step++) {
        user.act(prng.pick(roots));
        await new Promise((resolve) => setTimeout(resolve, prng.between(0, 250))); // the user's pace
      }
      if (fault === "kill") {
        const at = prng.below(2);
        await daemons[at]!.kill();
        user.note(`killed ${roots[at]}`);
        user.act(roots[at]!);
        await start(at, "--listen", addresses[at]!);
      }
      if (prng.chance(0.5)) await partition(false);
      if (round % 5 !== 0 && round !== rounds) continue;

      if (isFull) disk.free();
      isFull = false;
      await partition(false);
      const differences = async () => {
        const states = await Promise.all(daemons.map((daemon) => settled(daemon, name)));
        // in so small a folder, the deletions of a minute can be a mass deletion
        for (const [at, { warnings }] of states.entries()) {
          if (!warnings.some(({ message }) => message.includes("waits for confirmation"))) continue;
          await daemons[at]!.client.request("POST /v1/folders/{name}/confirm", { name });
        }
        const shown = await Promise.all(
          daemons.map(({ client }) =>
            client.request("GET /v1/namespaces/{ns}", { ns: `@${name}` }),
          ),
        );
        const isEqual =
          shown[0]!.digest === shown[1]!.digest &&
          states.every(({ state, problems }) => state === "idle" && problems === 0);
        const [one, other] = roots.map((root) => treeOf(root));
        if (isEqual && isDeepStrictEqual(one, other)) return "none";
        const differing = Object.keys({ ...one, ...other }).filter(
          (path) => one![path] !== other![path],
        );
        return JSON.stringify({
          round,
          differing,
          digests: shown.map(({ digest }) => digest),
          states,
        });
      };
      await expect.poll(differences, { ...soon, timeout: 120_000 }).toBe("none");
      const tree = Object.entries(treeOf(roots[0]!));
      const present = new Set(tree.flatMap(([, text]) => tokensOf(text)));
      expect(
        [...user.wanted].filter((token) => !present.has(token)),
        `lost in round ${round}`,
      ).toEqual([]);
      expect(
        tree.filter((file) => user.dead.has(file.join(" "))),
        `back in round ${round}`,
      ).toEqual([]);
      const inTree = tree.map(([path]) => path).filter(isConflictCopy);
      for (const path of inTree) copies.add(path);
      for (const { client } of daemons) {
        const { conflicts } = await client.request("GET /v1/folders/{name}/conflicts", { name });
        const listed = conflicts.filter(({ kind }) => kind !== "merge").map(({ path }) => path);
        expect(listed.toSorted()).toEqual(inTree.toSorted());
      }
    }
    if (rounds >= 100) expect(copies.size).toBeGreaterThan(5);
  },
);

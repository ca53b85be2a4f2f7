/** Writes each kind of data on one node, and remembers what `coterie sync` confirmed on another. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { runCommand } from "../../../src/cli/main.ts";
import { type Io, processIo } from "../../../src/cli/output.ts";
import { commands } from "../../../src/commands.ts";
import { joinEach, openPrivateSpace } from "../../../testnet/judge/model/private-spaces.ts";
import type { LiveTestnet } from "../../../testnet/lab/processes/nodes.ts";
import { nodeDir, workloadDir } from "../../../testnet/lab/record/testnet.ts";

/** Runs `coterie WORDS` in this process, and resolves with its output. Rejects if it fails. */
export async function coterie(...words: readonly string[]): Promise<string> {
  let output = "";
  const stdout = new Writable({
    write: (chunk, _encoding, done) => {
      output += String(chunk);
      done();
    },
  });
  const stderr = new Writable({ write: (_chunk, _encoding, done) => done() });
  const code = await runCommand(words, commands, { ...processIo(), stdout, stderr } as Io).catch(
    String,
  );
  if (code !== 0) throw new Error(`coterie ${words[0]} ended with ${code}: ${output}`);
  return output;
}

/** Overwrites survive a simulated power failure, so a value must outgrow the journal's padding. */
const contentBytes = 144 * 1024;

export const contentOf = (name: string, kind: string): string =>
  "".padEnd(contentBytes, `${kind}:${name};`);

export class Confirmed {
  /** Each is a public key, a private key, a file and a share. */
  readonly names: string[] = [];
  readonly #testnet: LiveTestnet;
  readonly #author: number;
  readonly #witness: number;
  #written = 0;

  constructor(testnet: LiveTestnet, author: number, witness: number) {
    this.#testnet = testnet;
    this.#author = author;
    this.#witness = witness;
  }

  async open(): Promise<void> {
    await openPrivateSpace(this.#testnet, "@confirmed");
    await joinEach(this.#testnet.live(), "@files", async ({ node }, isNew) => {
      const folder = this.#folder(node.index);
      mkdirSync(folder, { recursive: true });
      const words = isNew ? ["add", folder, "--name", "files"] : ["join", "files", folder];
      await this.#on(node.index, "folder", ...words);
    });
  }

  /** Rejects unless `sync` confirms it. The file is not flushed here, since that is up to `sync`. */
  async addOne(): Promise<void> {
    const name = `item-${this.#written++}`;
    const on = (...words: string[]) => this.#on(this.#author, ...words, "--timeout", "60s");
    const shared = join(workloadDir(this.#testnet.dir, this.#author), "shared");
    writeFileSync(shared, contentOf(name, "share"));
    writeFileSync(join(this.#folder(this.#author), name), contentOf(name, "folder"));
    await on("share", "add", shared, "--name", name, "--copies", "3");
    await on("kv", "put", name, contentOf(name, "public"));
    await on("kv", "put", name, contentOf(name, "private"), "-n", "@confirmed");
    await on("sync", "--with", `node-${this.#witness}`);
    this.names.push(name);
  }

  /** What fails during faults is simply not confirmed. */
  async addUntil(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const isUp = this.#testnet.find(this.#author) !== undefined;
      if (isUp) await this.addOne().catch(() => undefined);
      await sleep(1_500);
    }
  }

  async missingOn(node: number): Promise<string[]> {
    const readers: Record<string, (name: string) => Promise<string>> = {
      public: (name) => this.#on(node, "kv", "get", name),
      private: (name) => this.#on(node, "kv", "get", name, "-n", "@confirmed"),
      folder: async (name) => readFileSync(join(this.#folder(node), name), "utf8"),
      share: (name) => this.#on(node, "share", "cat", name, "--timeout", "10s"),
    };
    const missing: string[] = [];
    for (const name of this.names) {
      for (const [kind, read] of Object.entries(readers)) {
        const found = await read(name).catch(String);
        if (found.trim() === contentOf(name, kind)) continue;
        missing.push(`node ${node}, ${kind} ${name}: ${JSON.stringify(found.slice(0, 100))}`);
      }
    }
    return missing;
  }

  #folder(node: number): string {
    return join(workloadDir(this.#testnet.dir, node), "confirmed");
  }

  #on(node: number, ...words: readonly string[]): Promise<string> {
    return coterie(...words, "--data-dir", nodeDir(this.#testnet.dir, node));
  }
}

/** The daemons and the data on which the steps of a story work, and the types of the table. */
import { createWriteStream } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { pathToFileURL } from "node:url";
import type { Client, NodeClient } from "../../../src/index.ts";
import { coterie } from "../../../harness/coterie-command.ts";
import type { DaemonProcess } from "../../../harness/daemon-process.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { formGroup, startMember } from "../../support/daemon-group.ts";
import { requireThat } from "../../support/measurement.ts";
import { type Cost, measure, probed } from "./meter.ts";

/** One row of the benchmark. Only `run` is measured. */
export type Step = {
  readonly name: string;
  readonly road: "command" | "API" | "library";
  readonly prepare?: (stage: Stage) => Promise<unknown>;
  readonly run: (stage: Stage) => Promise<unknown>;
  /** Returns for how many items the work was done, which must be all. It gets the result of `run`, which is that count by default. */
  readonly count?: (stage: Stage, result: unknown) => number | Promise<number>;
};

/** Steps that build on each other, on new daemons. */
export type Story = {
  readonly name: string;
  /** The usual number of items. */
  readonly items: number;
  readonly valueBytes: number;
  readonly members?: number;
  /** Runs before the first step, and is not measured. */
  readonly prepare?: (stage: Stage) => Promise<unknown>;
  readonly steps: readonly Step[];
};

export type Setup = { readonly build: string; readonly pool: string };

export const privateNamespace = "@private";

const requestsAtOnce = 16;

/** Returns the text from which values are cut. */
export const poolOf = (seed: number): string =>
  Buffer.from(seededRandom(seed).bytes(1 << 20)).toString("base64url");

export class Stage {
  /** The first daemon gets the requests. */
  readonly daemons: DaemonProcess[] = [];
  /** What a step leaves open is closed after that step. */
  stepStack = new AsyncDisposableStack();
  items: number;
  ns = "default";
  readonly valueBytes: number;
  readonly folder: string;
  readonly build: string;
  readonly stack: AsyncDisposableStack;
  readonly nodes: NodeClient[] = [];
  readonly #pool: string;

  constructor(story: Story, setup: Setup, folder: string, stack: AsyncDisposableStack) {
    this.items = story.items;
    this.valueBytes = story.valueBytes;
    this.folder = folder;
    this.build = setup.build;
    this.stack = stack;
    this.#pool = setup.pool;
  }

  async start(members: number): Promise<void> {
    const { folder, stack, build } = this;
    this.daemons.push(...(await formGroup(folder, stack, members, build, () => probed(folder))));
    for (const { info } of this.daemons) await this.#connect(info.dataDir);
  }

  /** Starts another daemon, which becomes the witness. */
  async startNext(...words: string[]): Promise<void> {
    const { folder, stack, build } = this;
    const place = { folder, stack, build, through: probed(folder) };
    const daemon = await startMember(place, `n${this.daemons.length}`, ...words);
    this.daemons.push(daemon);
    await this.#connect(daemon.info.dataDir);
  }

  async #connect(dataDir: string): Promise<void> {
    const library = pathToFileURL(join(this.build, "dist/index.js")).href;
    const { connect } = (await import(library)) as typeof import("../../../src/index.ts");
    this.nodes.push(await connect(dataDir));
  }

  /** Measures a step until all members have its writes, and then checks its work. */
  async perform({ name, prepare, run, count }: Step): Promise<Cost> {
    await using _ = (this.stepStack = new AsyncDisposableStack());
    await prepare?.(this);
    let result: unknown;
    const cost = await measure(this.folder, this.daemons, async () => {
      result = await run(this);
      await this.sync();
    });
    const done = count === undefined ? result : await count(this, result);
    requireThat(done === this.items, `${name} handles ${this.items} items, not ${String(done)}`);
    return cost;
  }

  /** Waits until all members have the public data, and one other has the story's private namespace. */
  async sync(): Promise<void> {
    if (this.nodes.length === 1) return;
    const timeoutMs = 300_000;
    await this.node.sync({ namespace: "default", all: true, timeoutMs });
    if (this.ns === privateNamespace) await this.node.sync({ namespace: this.ns, timeoutMs });
  }

  get node(): NodeClient {
    return this.nodes[0]!;
  }

  get api(): Client {
    return this.node.client;
  }

  /** The last member, on which writes are checked. */
  get witness(): NodeClient {
    return this.nodes.at(-1)!;
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  key(index: number): string {
    return `k/${String(index).padStart(7, "0")}`;
  }

  /** Returns text that differs for each index and seed. */
  value(index: number, bytes = this.valueBytes): string {
    const start = (index * 7_919) % (this.#pool.length - bytes);
    return `${index} ${this.#pool.slice(start, start + bytes)}`.slice(0, bytes);
  }

  /** Runs a command on the member with that index, or in the data directory of that name, and returns its output. */
  async commandOn(member: number | string, ...words: string[]): Promise<string> {
    const { code, out, err } = await coterie(words, {
      build: this.build,
      dataDir: this.path(typeof member === "number" ? `n${member}` : member),
      through: probed(this.folder),
      endsWithinMs: 300_000,
    });
    requireThat(code === 0, `coterie ${words.join(" ")} succeeds: ${err}`);
    return out;
  }

  /** Runs a command in the story's namespace. */
  command(noun: string, verb: string, ...words: string[]): Promise<string> {
    return this.commandOn(0, noun, verb, "--namespace", this.ns, ...words);
  }

  /** Writes a file with a line for each item. */
  async writeLines(name: string, lineOf: (index: number) => string): Promise<void> {
    const lines = this.indexes().map((index) => `${lineOf(index)}\n`);
    await pipeline(lines, createWriteStream(this.path(name)));
  }

  *indexes(): Generator<number, void> {
    for (let index = 0; index < this.items; index++) yield index;
  }

  /** Calls `request` for each item, several at a time, and returns how many results were not false. */
  async each(
    request: (index: number) => Promise<unknown>,
    atOnce = requestsAtOnce,
  ): Promise<number> {
    const indexes = this.indexes();
    let done = 0;
    const work = async (): Promise<void> => {
      for (const index of indexes) if ((await request(index)) !== false) done++;
    };
    await Promise.all(Array.from({ length: atOnce }, work));
    return done;
  }
}

export async function countOf(items: AsyncIterable<unknown>): Promise<number> {
  let count = 0;
  for await (const _ of items) count++;
  return count;
}

/** Counts the items that fit, and stops at `wanted`. */
export async function countUpTo<Item>(
  wanted: number,
  items: AsyncIterable<Item>,
  fits: (item: Item) => boolean = () => true,
): Promise<number> {
  let count = 0;
  for await (const item of items) if (fits(item) && ++count === wanted) break;
  return count;
}

export async function lineCountOf(chunks: AsyncIterable<Buffer>): Promise<number> {
  let count = 0;
  for await (const chunk of chunks)
    for (let at = chunk.indexOf(10); at >= 0; at = chunk.indexOf(10, at + 1)) count++;
  return count;
}

/** A step's `count` for a command that prints a line for each item. */
export const printedLines = (_: Stage, output: unknown): number =>
  String(output).split("\n").length - 1;

/** A step's `count` for work that is done for all items or for none. */
export const allIf =
  (holds: (stage: Stage, result: unknown) => boolean | Promise<boolean>) =>
  async (stage: Stage, result: unknown): Promise<number> =>
    (await holds(stage, result)) ? stage.items : 0;

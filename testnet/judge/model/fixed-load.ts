/** Writes that do not make the data grow: each node overwrites and deletes a few keys or files of its own, again and again. */
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { valueBody } from "../../../src/api/client/client.ts";
import type { LiveNode, LiveTestnet } from "../../lab/processes/nodes.ts";
import { nothing, quoted } from "../evidence/evidence.ts";
import { type Finding, findingOf, subjectOf } from "./check-history.ts";
import { readFiles } from "./folder-user.ts";
import {
  type Cells,
  type DataKind,
  fileShare,
  type Load,
  type Pace,
  type Space,
  type View,
  writeEvenly,
} from "./load.ts";
import { takeSnapshot } from "./snapshot.ts";

const prefix = "fixed/";
const namesPerNode = 16;

export function keyCells(ns: string): Cells {
  return {
    type: "register",
    write: ({ client }, key, value, signal) => {
      if (value === undefined)
        return client.request("DELETE /v1/kv/{ns}/{key}", { ns, key, signal });
      const body = valueBody({ kind: "text", bytes: Buffer.from(value) });
      return client.request("PUT /v1/kv/{ns}/{key}", { ns, key, signal, ...body });
    },
    read: async ({ client }) => {
      const { register } = (await takeSnapshot(client, ns, prefix)).content;
      return new Map(register.entries().map(([key, { value }]) => [key, value]));
    },
  };
}

export function fileCells(rootOf: (node: number) => string): Cells {
  return {
    type: "file",
    write: async ({ node }, path, value = "") => {
      const root = rootOf(node.index);
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(`${root}.new`, value, { flush: true });
      renameSync(`${root}.new`, join(root, path));
    },
    read: async ({ node }) => readFiles(rootOf(node.index), prefix),
  };
}

/** All segments of a workload continue the same load. */
export function withFixedData(space: Space): Space {
  let load: FixedLoad | undefined;
  return { ...space, begin: ({ random }) => (load ??= new FixedLoad(space, random)) };
}

/** A write without an answer may take effect at any later time. */
type Expected = { last: string | undefined; readonly unanswered: Set<string | undefined> };

function valueText(value: string | undefined): string {
  return value === undefined ? nothing : quoted(value);
}

class FixedLoad implements Load {
  readonly kind: DataKind;
  acknowledged = 0;
  unanswered = 0;
  readonly #cells: Cells;
  readonly #random: () => number;
  readonly #expected = new Map<string, Expected>();
  #count = 0;

  constructor({ kind, cells }: Space, random: () => number) {
    this.kind = kind;
    this.#cells = cells;
    this.#random = random;
  }

  get subjects(): number {
    return this.#expected.size;
  }

  /** With one writer for each name, no order between nodes matters. */
  async prepare(): Promise<void> {}

  agreed(): void {}

  cut(): void {}

  writeMany(testnet: LiveTestnet, node: number, pace: Pace): Promise<void> {
    const count = this.kind === "folder" ? pace.count * fileShare : pace.count;
    return writeEvenly({ ...pace, count }, async () => {
      const live = testnet.find(node);
      if (live !== undefined) await this.#write(live, pace.signal);
      return live !== undefined;
    });
  }

  async view(live: LiveNode): Promise<View> {
    const found = await this.#cells.read(live);
    const names = new Set([...this.#expected.keys(), ...found.keys()]);
    const findings = [...names].flatMap((name): Finding[] => {
      const [value, expected] = [found.get(name), this.#expected.get(name)];
      if (value === expected?.last || expected?.unanswered.has(value)) return [];
      const kind = expected === undefined ? "wrong" : expected.last ? "lost" : "resurrected";
      const subject = subjectOf(this.#cells.type, name);
      const finding = findingOf(kind, subject, valueText(expected?.last), valueText(value));
      return [{ ...finding, place: `${this.kind} data` }];
    });
    return { text: JSON.stringify([...found]), findings };
  }

  async #write(live: LiveNode, signal: AbortSignal): Promise<void> {
    const name = `${prefix}${live.node.index}-${Math.floor(this.#random() * namesPerNode)}`;
    // in so small a folder, deletions would soon wait for confirmation
    const deletes = this.kind !== "folder" && this.#random() < 0.1;
    const value = deletes ? undefined : `write ${++this.#count}`;
    const expected = this.#expected.getOrInsert(name, { last: undefined, unanswered: new Set() });
    try {
      await this.#cells.write(live, name, value, signal);
      expected.last = value;
      this.acknowledged++;
    } catch {
      expected.unanswered.add(value);
      this.unanswered++;
    }
  }
}

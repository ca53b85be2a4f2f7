/** A shared folder as the oracle sees it: its files, and the blocks that each of them needs. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { decode } from "@ipld/dag-pb";
import { CID } from "multiformats/cid";
import type { Share } from "../../../src/features/files/shares/schemas.ts";
import { done } from "../../../harness/shares/memory-member.ts";
import type { ShareMachine } from "./machine.ts";

export type BlockKind = "the root" | "a directory block" | "an inner block" | "a file's block";

/** `chain` has the blocks from the root down to this one, which is the last. */
export type TreeBlock = {
  readonly cid: CID;
  readonly kind: BlockKind;
  readonly path: string;
  readonly chain: readonly string[];
};

const { signal } = new AbortController();
const rawCodec = 0x55;

export class SharedTree {
  readonly name: string;
  readonly contents: ReadonlyMap<string, Uint8Array>;
  readonly blocks: TreeBlock[] = [];
  readonly #source: string;
  root = "";

  constructor(name: string, source: string, contents: Readonly<Record<string, Uint8Array>>) {
    this.name = name;
    this.contents = new Map(Object.entries(contents));
    this.#source = source;
    for (const [path, bytes] of this.contents) {
      mkdirSync(dirname(join(source, path)), { recursive: true });
      writeFileSync(join(source, path), bytes);
    }
  }

  /** Three copies, so that a third member wants one. */
  add({ files }: ShareMachine): Promise<Share> {
    const copies = { copiesMin: 3, copiesMax: 3 };
    const options = { name: this.name, copies, replace: true, force: true } as const;
    return done(files.add(this.#source, { ...options, links: "refuse" }, signal));
  }

  /** Adds it to a disk without damage, and learns its blocks from there. */
  async addFirst(machine: ShareMachine): Promise<void> {
    this.root = (await this.add(machine)).root;
    const visit = async (cid: CID, path: string, above: readonly string[]): Promise<void> => {
      const chain = [...above, cid.toString()];
      this.blocks.push({ cid, kind: this.#kindOf(cid, path), path, chain });
      if (cid.code === rawCodec) return;
      for (const { Hash, Name } of decode((await machine.running!.blocks.get(cid))!).Links)
        await visit(Hash, [path, Name].filter(Boolean).join("/"), chain);
    };
    await visit(CID.parse(this.root), "", []);
  }

  /** The blocks that can be found from the root without these. */
  reachable(lost: ReadonlySet<string>): TreeBlock[] {
    return this.blocks.filter(({ chain }) => !chain.some((cid) => lost.has(cid)));
  }

  isReadable(file: string, lost: ReadonlySet<string>): boolean {
    const reachable = this.reachable(lost);
    return this.blocks.every((block) => block.path !== file || reachable.includes(block));
  }

  /** What a copy in this directory has of a file. */
  stateOf(file: string, directory: string): "right" | "wrong" | "absent" {
    const path = join(directory, file);
    if (!existsSync(path)) return "absent";
    return readFileSync(path).equals(this.contents.get(file)!) ? "right" : "wrong";
  }

  #kindOf(cid: CID, path: string): BlockKind {
    if (cid.code === rawCodec) return "a file's block";
    if (path === "") return "the root";
    return this.contents.has(path) ? "an inner block" : "a directory block";
  }
}

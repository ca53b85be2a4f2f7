/**
 * Users delete parts of a tree that is full of equal and empty files, and restore them. The oracle is the tree before the mistake: each
 * path comes back on every machine, unless a user has renamed it and the restore says so.
 *
 * It has a world of its own, because the ledger of simulation.ts tells files apart by their content.
 */
import { childOf, parentOf } from "../../src/features/files/folders/model/paths.ts";
import { restore } from "../../src/features/files/folders/restore.ts";
import type { RestoreRequest } from "../../src/features/files/folders/schema.ts";
import type { Prng } from "../engine/prng.ts";
import { chunkBytes, type Machine } from "./machine.ts";
import { makeDirectories, move, remove, save, treeOf } from "./user.ts";
import { World } from "./world.ts";

const settleMs = 90_000;
const rounds = 3;
const directories = ["", "one", "one/a", "one/a/b", "two", "two/a"];
const commonContents = ["", "licence", "licence", "x".repeat(3 * chunkBytes)];

export type StoryResult = {
  readonly violations: string[];
  readonly happened: Record<string, number>;
};

export function simulateRestores(seed: number): Promise<StoryResult> {
  return new RestoreStory(seed).run();
}

/** Resolves with the last event or the error, as JSON. */
export async function restoreOn(
  world: World,
  { running }: Machine,
  request: RestoreRequest,
): Promise<string> {
  const folder = { name: "notes", requireEngine: () => running!.engine, open: () => running! };
  const { signal } = new AbortController();
  let answer = "no answer";
  const follow = async (): Promise<void> => {
    for await (const event of await restore(running!, folder, request, signal))
      answer = JSON.stringify(event);
  };
  follow().catch((error: Error) => (answer = JSON.stringify({ error: error.message })));
  await world.run(settleMs);
  return answer;
}

class RestoreStory {
  readonly #world: World;
  readonly #prng: Prng;
  readonly #violations: string[] = [];
  readonly #happened = { "restored paths": 0, "renames left out of a restore": 0 };
  #names = 0;

  constructor(seed: number) {
    this.#world = new World(seed);
    this.#prng = this.#world.prng.fork("restores");
    for (const name of ["ann", "bob"]) {
      const platform = this.#prng.pick(["linux", "macos", "windows", "fat"] as const);
      const machine = this.#world.add(name, { platform });
      this.#world.start(machine);
    }
  }

  async run(): Promise<StoryResult> {
    for (let round = 0; round < rounds; round++) {
      this.#grow(this.#prng.pick(this.#world.machines));
      await this.#world.run(settleMs);
      await this.#loseAndRestore();
    }
    return { violations: this.#violations, happened: this.#happened };
  }

  #newPath(): string {
    const name = `n${this.#names++}${this.#prng.pick(["", ".md"])}`;
    return childOf(this.#prng.pick(directories), name);
  }

  #grow(machine: Machine): void {
    const prng = this.#prng;
    for (let left = 4 + prng.below(16); left > 0; left--) {
      const path = this.#newPath();
      if (prng.chance(0.1)) makeDirectories(machine, path);
      else save(machine, path, prng.chance(0.7) ? prng.pick(commonContents) : path);
    }
  }

  async #loseAndRestore(): Promise<void> {
    const prng = this.#prng;
    const world = this.#world;
    const culprit = prng.pick(world.machines);
    const before = treeOf(culprit);
    const at = prng.chance(0.25) ? { at: culprit.wallMs() - 1 } : {};
    const top = parentOf(prng.pick(Object.keys(before)));
    const paths = Object.keys(before).filter((path) => top === "" || path.startsWith(`${top}/`));
    const files = paths.filter((path) => before[path] !== "/");
    const renamed = prng.some(files, prng.below(2));
    for (const path of renamed) move(culprit, path, `renamed ${this.#names++}`);
    const lost = top !== "" && prng.chance(0.6) ? [top] : prng.some(paths, 1 + prng.below(30));
    for (const path of lost) if (culprit.files.find(path)) remove(culprit, path);
    if (prng.chance(0.3)) save(culprit, `copy ${this.#names++}`, prng.pick(commonContents));

    const pauseMs = prng.pick([0, prng.between(0, 3_000), settleMs, settleMs]);
    await world.run(pauseMs);
    const hasSpread = pauseMs === settleMs && culprit.running!.engine.missing.size === 0;
    const restorer = hasSpread ? prng.pick(world.machines) : culprit;
    const gone = paths.filter((path) => !restorer.files.find(path));
    const answer = await restoreOn(world, restorer, { path: top, ...at });

    const named = renamed.filter((path) => answer.includes(path));
    const isNamed = (path: string): boolean =>
      named.some((each) => `${each}/`.startsWith(`${path}/`));
    for (const machine of world.machines) {
      const tree = treeOf(machine);
      for (const path of paths.filter((each) => tree[each] !== before[each] && !isNamed(each)))
        this.#violations.push(`7: ${machine.name} lacks ${path} after the restore ${answer}`);
    }
    this.#happened["restored paths"] += gone.filter((path) => restorer.files.find(path)).length;
    this.#happened["renames left out of a restore"] += named.length;
  }
}

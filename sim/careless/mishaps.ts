/**
 * Careless users share keys of every type for some weeks. They delete, import old exports, undo, work offline and roll their laptops
 * back. In the end all meet, and must get back what ledger.ts promises, by the commands that a user would try.
 */
import { limits } from "../../src/core/limits.ts";
import type { SimNode } from "../machine/sim-node.ts";
import { historyMs, hourMs, Household } from "./household.ts";
import { copyOf, Ledger, type Memory } from "./ledger.ts";
import {
  allKeys,
  isShown,
  type Key,
  placeOf,
  type Shown,
  type Token,
  tokenName,
  tokensPerKeyMax,
} from "./tokens.ts";

type Snapshot = { readonly rows: [string, Uint8Array][]; readonly memory: Memory };

export class Mishaps extends Household {
  /** Few keys make for many collisions. */
  readonly #keys = this.user.some(allKeys, 1 + this.user.below(4));
  protected readonly nodes = this.newNodes(2 + this.user.below(2));
  readonly #ledger = new Ledger(this.nodes.length);
  readonly #snapshots = new Map<SimNode, Snapshot>();
  readonly #exports: { readonly file: string; readonly olderTokens: ReadonlySet<Token> }[] = [];
  /** How often each key was erased, imported or restored. */
  readonly #upsets = new Map<Key, number>();

  protected async story(): Promise<void> {
    const { user } = this;
    await this.pass(2 * limits.syncIntervalMs);
    await this.stop(this.nodes);
    const gapMsMax = user.pick([hourMs, 12 * hourMs, 48 * hourMs]);
    for (let left = 3 + user.below(10); left > 0; left--) {
      await this.pass(user.between(1_000, gapMsMax));
      await this.#meet(user.some(this.nodes, 1 + user.below(this.nodes.length)));
    }
    await this.pass(user.pick([1, 100, 200, 9_000]) * hourMs);
    await this.meetAll();
    await this.#recover();
  }

  async #meet(present: readonly SimNode[]): Promise<void> {
    const { user } = this;
    for (const node of present) {
      this.#mishandle(node);
      this.start(node);
      for (let left = user.below(3); left > 0; left--) await this.#act(node);
    }
    // Only a session that finds two states equal lets a laptop return to its lasting writer id.
    if (user.chance(0.5)) await this.pass(limits.syncIntervalMs * 1.5);
    for (let left = user.below(7); left > 0; left--) {
      await this.pass(user.pick([1, 20, 500, 5_000]));
      await this.#act(user.pick(present));
    }
    if (user.chance(0.8)) await this.untilEqual(present);
    for (const node of present) await this.#look(node);
    await this.stop(present);
  }

  /** Copies the data directory of a stopped laptop, or copies that back. */
  #mishandle(node: SimNode): void {
    const snapshot = this.#snapshots.get(node);
    const { memories } = this.#ledger;
    if (snapshot !== undefined && this.user.chance(0.3)) {
      node.disk.replaceRows(snapshot.rows);
      memories[node.index] = copyOf(snapshot.memory);
      this.note(node, "rolled back");
    } else if (this.user.chance(0.3)) {
      this.#snapshots.set(node, {
        rows: [...node.disk.rows()],
        memory: copyOf(memories[node.index]!),
      });
      this.note(node, "copied");
    }
  }

  async #act(node: SimNode): Promise<void> {
    const [user, desk, key] = [this.user, this.desk(node), this.user.pick(this.#keys)];
    const tokens = this.#ledger.tokensOf(key);
    const draw = key.addOnly ? 0 : user.float();
    if (draw < 0.55) {
      if (tokens.length < tokensPerKeyMax) await this.#store(node, key, tokens.length);
    } else if (draw < 0.75) {
      const part =
        tokens.length > 0 && (key.type === "set" || user.chance(0.3))
          ? user.pick(tokens)
          : undefined;
      const name =
        key.type === "set" ? part?.name : key.type === "record" ? part?.field : undefined;
      const aimedAt = tokens.filter((each) =>
        name === undefined ? key.type !== "set" : [each.name, each.field].includes(name),
      );
      await this.#upset(node, "deleted", key, () => desk.erase(key, name), aimedAt);
    } else if (draw < 0.83) {
      const file = await this.during(desk.exportAll());
      this.#exports.push({
        file,
        olderTokens: new Set(allKeys.flatMap((each) => this.#ledger.tokensOf(each))),
      });
      await this.pass(1); // An export's time has whole milliseconds.
    } else if (draw < 0.91 && this.#exports.length > 0) {
      const { file, olderTokens } = user.pick(this.#exports);
      const [before, after] = await this.#upset(node, "imported", key, () =>
        desk.importAll(file, key.name),
      );
      const reverted = tokens.filter(
        (each) => !olderTokens.has(each) && isShown(before, each) && !isShown(after, each),
      );
      for (const token of reverted) this.#ledger.memories[node.index]!.reverted.add(token);
    } else if (draw < 0.98) {
      const listed = await this.during(desk.history(key));
      if (listed.length === 0) return;
      // Undo takes from a counter only what an import has added, and the user still has that file.
      const aimedAt = key.type === "counter" ? [] : undefined;
      const [before, after] = await this.#upset(
        node,
        "undone",
        key,
        () => desk.insist(key, user.pick(listed).stamp),
        aimedAt,
      );
      if (key.type === "counter")
        this.#ledger.unimported(
          tokens.filter((each) => isShown(before, each) && !isShown(after, each)),
        );
      this.#ledger.answered(node.index, key);
      this.#ledger.decided(
        node.index,
        tokens.filter((token) => isShown(after, token)),
      );
    } else {
      const shown = await this.#look(node);
      await desk.dismiss(key);
      this.#ledger.answered(node.index, key);
      this.#ledger.decided(
        node.index,
        tokens.filter((token) => !isShown(shown, token)),
      );
      this.note(node, "dismissed", key.name);
    }
  }

  async #store(node: SimNode, key: Key, number: number): Promise<void> {
    const field = `f${key.addOnly ? number : this.user.below(3)}`;
    const token = { key, number, name: tokenName(key.name, number), field };
    this.#ledger.stored(node.index, token);
    await this.#write(node, key, () => this.desk(node).store(token));
    this.acknowledged++;
    this.note(node, "stored", `${token.name} ${field}`);
  }

  async #upset(
    node: SimNode,
    what: string,
    key: Key,
    work: () => Promise<unknown>,
    aimedAt?: readonly Token[],
  ): Promise<[before: Shown, after: Shown]> {
    const looks = await this.#write(node, key, work, aimedAt);
    this.note(node, what, key.name);
    this.#upsets.set(key, (this.#upsets.get(key) ?? 0) + 1);
    return looks;
  }

  /** Unless told otherwise, the user has aimed at the places that the write changes. */
  async #write(
    node: SimNode,
    key: Key,
    work: () => Promise<unknown>,
    aimedAt?: readonly Token[],
  ): Promise<[before: Shown, after: Shown]> {
    const [before, after] = await this.undisturbed(node, async () => {
      const first = await this.#look(node);
      await this.during(work());
      return [first, await this.#look(node)] as const;
    });
    const tokens = this.#ledger.tokensOf(key);
    const changed = tokens
      .filter((token) => isShown(before, token) !== isShown(after, token))
      .map(placeOf);
    const replaced = tokens.filter((token) => changed.includes(placeOf(token)));
    const added = tokens.filter((token) => !isShown(before, token) && isShown(after, token));
    this.#ledger.rewrote(node.index, added);
    this.#ledger.erased(node.index, aimedAt ?? replaced, [before, after], this.time.nowMs);
    return [before, after];
  }

  /** First the users follow the notices, and then they try everything that `history` lists. */
  async #recover(): Promise<void> {
    const owed = this.#ledger.promises(this.time.nowMs - historyMs + hourMs);
    const shown = await this.#look(this.nodes[0]!);
    const require = (promised: string, what: string): void => {
      for (const [token, each] of owed)
        if (each === promised) this.report(`${what}: ${token.name}`);
    };
    const undo = async (node: SimNode, key: Key, to: string): Promise<number> => {
      const before = await this.#look(node);
      await this.during(this.desk(node).insist(key, to));
      const after = await this.#look(node);
      this.note(node, "undone in the end", `${key.name} ${to}: ${[...after].join(" ")}`);
      await this.untilEqual(this.nodes);
      this.#checkNoDuplicate(key, shown, after);
      const back = this.#ledger
        .tokensOf(key)
        .filter(({ name }) => (after.get(name) ?? 0) > (before.get(name) ?? 0));
      return back.filter((token) => owed.delete(token)).length;
    };
    for (const token of owed.keys()) if (isShown(shown, token)) owed.delete(token);
    require("shown", "lost, although nobody erased anything");
    for (const [node, hints] of await Array.fromAsync(
      this.nodes,
      async (each) => [each, await this.desk(each).hints()] as const,
    )) {
      for (const { key, to } of hints)
        this.count(
          "brought back by a notice",
          await undo(
            node,
            allKeys.find(({ name }) => name === key)!,
            to,
          ),
        );
    }
    require("named", "erased unseen, and no notice brings it back");
    for (const key of this.#keys) {
      const listed = await this.during(
        Promise.all(this.nodes.map((node) => this.desk(node).history(key))),
      );
      for (const node of this.nodes)
        for (const { stamp: to } of listed[node.index]!)
          this.count("brought back from history", await undo(node, key, to));
    }
    require("history", "erased lately, and in no history");
  }

  /** However many members undo one deletion, each count and item comes back once. An import can have doubled a count before any undo. */
  #checkNoDuplicate(key: Key, first: Shown, shown: Shown): void {
    if (this.#upsets.get(key) !== 1) return;
    for (const { name } of this.#ledger.tokensOf(key))
      if ((shown.get(name) ?? 0) > Math.max(1, first.get(name) ?? 0) && key.type !== "doc")
        this.report(`restored twice: ${name}`);
  }

  async #look(node: SimNode): Promise<Shown> {
    const shown = await this.during(this.desk(node).look());
    this.#ledger.saw(node.index, shown);
    return shown;
  }
}

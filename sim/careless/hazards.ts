/**
 * Users delete keys, and then one hazard threatens the way back. A story has only one, so that a violation names its cause.
 *
 * 1. A clock jump that neither the neighbours nor a day of running time confirm expires nothing.
 * 2. A busy key never pushes out a deletion while all deleted values together take under 80% of the history.
 * 3. A deleted log or document of any size can be restored while the disk has room.
 * 4. Unseen work is charged only for itself.
 * 5. A deletion on a full disk may have no way back, but its sweep ends and the node becomes writable again.
 */
import { toCoterieError } from "../../src/core/errors.ts";
import { type ItemType, itemTypes } from "../../src/features/data/export/selection.ts";
import { firstSweep } from "../../src/state/storage/sweep-rows.ts";
import { reserveBytes } from "../machine/disk-space.ts";
import type { SimNode } from "../machine/sim-node.ts";
import { hourMs, Household } from "./household.ts";
import { texts, textsOf, without } from "./looks.ts";
import type { Key } from "./tokens.ts";

const historyBytes = 64 * 1024;
const dayMs = 24 * hourMs;

/** A key and the texts that it showed. */
type Filled = { readonly key: Key; readonly texts: readonly string[] };

export class Hazards extends Household {
  readonly #hazard = this.user.pick([
    "clock",
    "clock",
    "boot",
    "busy",
    "large",
    "unseen",
    "disk",
  ] as const);
  /** On a full disk, the history must also be tried with room for the whole log. */
  protected readonly nodes = this.newNodes(
    2 + this.user.below(2),
    this.#hazard === "disk" && this.user.chance(0.7) ? 8 * reserveBytes : historyBytes,
  );
  #keys = 0;

  protected story(): Promise<void> {
    return {
      clock: () => this.#wrongClock(),
      boot: () => this.#wrongClockAtBoot(),
      busy: () => this.#busyKey(),
      large: () => this.#largeDeletion(),
      unseen: () => this.#unseenWork(),
      disk: () => this.#fullDisk(),
    }[this.#hazard]();
  }

  async #wrongClock(): Promise<void> {
    const { user, nodes } = this;
    const node = user.pick(nodes);
    const deleted = await this.#deleteSome();
    const doomed = await this.#fill(user.pick(itemTypes), 2);
    if (user.chance(0.5)) {
      await this.stop(nodes);
      await this.pass(user.between(hourMs, 5 * dayMs));
      await this.meetAll();
    }
    if (user.chance(0.3)) await this.#jumpAndReturn(node);
    const deletesMeanwhile = user.chance(0.3);
    await this.#jumpAndReturn(node, deletesMeanwhile ? doomed : undefined);
    await this.#requireBack(
      "expired by a wrong clock",
      deleted,
      user.pick([node, node, undefined]),
    );
    if (deletesMeanwhile) await this.#requireBack("deleted under a wrong clock", [doomed], node);
  }

  /** Only one clock is wrong, and for less than a day, so nothing confirms it. */
  async #jumpAndReturn(node: SimNode, doomed?: Filled): Promise<void> {
    const { user } = this;
    const setClock = async (skewMs: number): Promise<void> => {
      const restarts = user.chance(0.5);
      if (restarts) await this.stop([node]);
      node.skewMs = skewMs;
      this.note(node, skewMs === 0 ? "corrected the clock" : "set a wrong clock", `${skewMs}`);
      if (restarts) this.start(node);
    };
    const off = user.chance(0.4) ? this.nodes.filter((other) => other !== node) : [];
    await this.stop(off);
    if (user.chance(0.3)) this.partition([node]);
    await setClock(user.pick([8, 365, 365, 3_650, -8, -365]) * dayMs);
    if (doomed !== undefined) await this.#erase(node, doomed);
    const longMs = off.length === 0 ? 90_000 : user.pick([1, 1, 1, 20]) * hourMs;
    await this.pass(user.pick([5_000, 60_000, longMs]));
    await setClock(0);
    await this.pass(user.pick([0, 5_000]));
    this.partition([]);
    for (const other of off) this.start(other);
    await this.pass(10_000);
  }

  /** A laptop that was off boots with a wrong clock, and its user deletes a key before noticing. */
  async #wrongClockAtBoot(): Promise<void> {
    const { user, nodes } = this;
    const node = user.pick(nodes);
    const doomed = await this.#fill(user.pick(itemTypes), 2);
    await this.stop(nodes);
    await this.pass(user.pick([0.5, 3, 10]) * dayMs);
    node.skewMs = user.pick([365, -365]) * dayMs;
    this.note(node, "booted with a wrong clock", `${node.skewMs}`);
    this.start(node);
    await this.#erase(node, doomed);
    await this.pass(60_000);
    await this.stop([node]);
    node.skewMs = 0;
    await this.meetAll();
    await this.#requireBack("deleted after a boot with a wrong clock", [doomed], node);
  }

  async #busyKey(): Promise<void> {
    const { user } = this;
    const deleted = await this.#deleteSome();
    // With the small keys and the overhead of each, the deleted values stay under 80% of the history.
    for (let left = user.below(4); left > 0; left--)
      deleted.push(await this.#delete(await this.#fill("register", 1, 0.18 * historyBytes)));
    await this.#overflow();
    await this.#requireBack("pushed out by a busy key", deleted);
  }

  async #largeDeletion(): Promise<void> {
    const { user } = this;
    const lines = user.pick([4, 12, 40]);
    const lineBytes = (user.between(0.95, 3) * historyBytes) / lines;
    const large = await this.#delete(await this.#fill(user.pick(["log", "doc"]), lines, lineBytes));
    if (user.chance(0.3)) await this.#overflow();
    await this.#requireBack("too large to restore", [large]);
  }

  /** The logs exceed the history, but the lines that their eraser has not seen are tiny. */
  async #unseenWork(): Promise<void> {
    const { user, nodes } = this;
    const [away, eraser] = user.some(nodes, 2) as [SimNode, SimNode];
    const logs = await Array.fromAsync({ length: 3 + user.below(4) }, () =>
      this.#fill("log", 2, historyBytes / 6),
    );
    this.partition([away]);
    for (const { key } of logs) {
      await this.during(this.desk(away).put(key, "unseen"));
      await this.during(this.desk(eraser).erase(key, undefined));
    }
    this.partition([]);
    await this.untilEqual(nodes);
    for (let left = 5; left > 0; left--)
      await this.#delete(await this.#fill("register", 1, historyBytes / 4));
    this.note(away, "left unseen work");
    const hints = await this.during(this.desk(away).hints());
    for (const { key } of logs) {
      for (const { to } of hints.filter((hint) => hint.key === key.name))
        await this.during(this.desk(away).insist(key, to));
      await this.#requireShown("unseen work pushed out", away, { key, texts: ["unseen"] });
    }
  }

  async #fullDisk(): Promise<void> {
    const { user, nodes } = this;
    // This laptop sweeps one entry at a time, which is in proportion to the small reserve of a simulated disk.
    const node = nodes[1]!;
    const bytes = user.between(1.2, 2) * reserveBytes;
    const log = await this.#fill("log", 40, bytes / 40);
    const spareBytes = user.pick([-0.02, 0.01, 0.1, 0.5, 1.1, 8]) * bytes;
    node.disk.space.leave(Math.round(spareBytes));
    this.note(node, "filled the disk", `but for ${Math.round(spareBytes)} bytes`);
    const eraser = spareBytes > 0 ? user.pick(nodes) : node;
    const refusal = (work: Promise<unknown>): Promise<string | undefined> =>
      this.during(work).then(
        () => undefined,
        (error: unknown) => toCoterieError(error).message,
      );
    let problem = await refusal(this.desk(eraser).erase(log.key, undefined));
    await this.pass(30_000);
    if (firstSweep(node.process!.store)) this.report(`sweep stuck: ${log.key.name}`);
    problem ??= await refusal(this.desk(node).put(this.#newKey("register"), "coffee"));
    if (problem !== undefined) this.report(`disk stays full: ${problem}`);
    else if (spareBytes > 4 * bytes) await this.#requireBack("too large to restore", [log], node);
    node.disk.space.leave(Infinity);
  }

  /** Rewrites one key until its versions have filled the history several times. */
  async #overflow(): Promise<void> {
    const { user } = this;
    const key = this.#newKey(user.pick(["register", "multi", "record"]));
    const [node, valueBytes] = [user.pick(this.nodes), user.pick([0.05, 0.1, 0.3]) * historyBytes];
    for (let version = 0; version * valueBytes < 2.5 * historyBytes; version++) {
      await this.during(this.desk(node).put(key, `${version}`.padEnd(valueBytes, ".")));
      await this.pass(100);
    }
    this.note(node, "overflowed the history", key.name);
    await this.untilEqual(this.nodes);
  }

  #newKey(type: ItemType): Key {
    return { type, name: `${type}${this.#keys++}`, addOnly: false };
  }

  async #fill(type: ItemType, writes: number, valueBytes = 0): Promise<Filled> {
    const [key, node] = [this.#newKey(type), this.user.pick(this.nodes)];
    for (let left = writes; left > 0; left--)
      await this.during(this.desk(node).put(key, this.user.pick(texts).padEnd(valueBytes, ".")));
    this.acknowledged += writes;
    await this.untilEqual(this.nodes);
    return { key, texts: textsOf((await this.during(this.desk(node).lookAt(key))).parts) };
  }

  async #erase(node: SimNode, { key, texts: [element] }: Filled): Promise<void> {
    await this.during(this.desk(node).erase(key, key.type === "set" ? element : undefined));
    this.note(node, "deleted", key.name);
  }

  async #delete(filled: Filled): Promise<Filled> {
    await this.#erase(this.user.pick(this.nodes), filled);
    await this.untilEqual(this.nodes);
    return filled;
  }

  #deleteSome(): Promise<Filled[]> {
    return Array.fromAsync(this.user.some(itemTypes, 1 + this.user.below(4)), async (type) =>
      this.#delete(await this.#fill(type, 1 + this.user.below(3))),
    );
  }

  /** Every laptop had these keys, so the undo must work on any. */
  async #requireBack(rule: string, deleted: readonly Filled[], on?: SimNode): Promise<void> {
    await this.pass(5_000); // Histories have been pruned by then.
    for (const filled of deleted) {
      const node = on ?? this.user.pick(this.nodes);
      const { action } = await this.during(this.desk(node).undo(filled.key));
      this.note(node, "undone", `${filled.key.name}: ${action}`);
      await this.#requireShown(rule, node, filled);
    }
  }

  async #requireShown(rule: string, node: SimNode, { key, texts: owed }: Filled): Promise<void> {
    const { parts } = await this.during(this.desk(node).lookAt(key));
    const { length } = without(owed, textsOf(parts));
    if (length > 0)
      this.report(`${rule}: ${key.name}: ${node.name} lacks ${length} of ${owed.length}`);
  }
}

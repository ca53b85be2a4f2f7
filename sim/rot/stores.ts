/**
 * Damages a sealed store of Ann, whose data Bob has too. Both are whole nodes in this process, connected over loopback. Ann's is opened
 * again when its store fails, as `coterie up` does.
 */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { toCoterieError } from "../../src/core/errors.ts";
import type { OpenNode } from "../../src/daemon/node-options.ts";
import { isDamaged } from "../../src/host/store/checksum.ts";
import { Database } from "../../src/host/store/database.ts";
import { pathValidMs } from "../../src/host/store/row-tree.ts";
import {
  removeStopRecord,
  stopRecordBytesMin,
  writeStopRecord,
} from "../../src/host/store/clean-stop.ts";
import { checkStore, scanStore } from "../../src/host/store/store-folder.ts";
import { openStore } from "../../src/host/store/store.ts";
import { systemClock } from "../../src/host/system.ts";
import { metaKey } from "../../src/state/storage/tables.ts";
import { Prng } from "../engine/prng.ts";
import { Findings } from "../folders/findings.ts";
import type { StoryResult } from "../folders/restores.ts";
import { badSector } from "./bad-sector.ts";
import { damages, moments, spoil } from "./damage.ts";
import { firstRemoval, type Item, itemsIn } from "./store-items.ts";
import { drawSpot, places } from "./store-places.ts";

const settings = {
  "network.listen": "/ip4/127.0.0.1/tcp/0",
  "network.mdns": false,
  "state.gracePeriodDays": 1,
  "sync.intervalMs": 100,
};
const dayMs = 86_400_000;
const patienceMs = 30_000;
const deletedKeys = Array.from({ length: 40 }, (_, index) => `deleted ${index}`);

/** Ends a story that cannot go on. Its message is the violation. */
class DeadEnd extends Error {}

export function simulateStoreRot(seed: number): Promise<StoryResult> {
  return new StoreRotStory(seed).run();
}

class StoreRotStory {
  readonly #prng: Prng;
  readonly #plan;
  readonly #items: Item[];
  readonly #findings = new Findings();
  readonly #directory = mkdtempSync(join(tmpdir(), "coterie-rot-"));
  readonly #nodes: { ann?: OpenNode; bob?: OpenNode } = {};
  /** Set once Ann's store has failed, until she starts again. */
  #failure: "repairable" | "fatal" | undefined;
  #restarts = 0;
  #steps = 0;
  #aheadMs = 0;
  #badSector: Disposable | undefined;

  constructor(seed: number) {
    const prng = (this.#prng = new Prng(seed).fork("store rot"));
    this.#plan = {
      ns: prng.pick(["default", "@private"]),
      place: prng.pick([...places, "a row's key"] as const),
      // The other kinds of damage hardly differ from place to place.
      damage: prng.chance(0.5) ? "flipped bit" : prng.pick(damages),
      // A start after a crash verifies the store, and so finds damage anywhere.
      moment: prng.pick([...moments, "after a clean stop", "while running"] as const),
    } as const;
    this.#items = itemsIn(this.#plan.ns);
    for (const choice of Object.values(this.#plan)) this.#findings.count(`store: ${choice}`);
  }

  get #ann(): OpenNode {
    return this.#nodes.ann!;
  }

  get #bob(): OpenNode {
    return this.#nodes.bob!;
  }

  /** Of the store that is damaged. */
  get #folder(): string {
    const root = join(this.#directory, "ann");
    const pattern = this.#plan.ns === "default" ? "store" : "scopes/*/1/store";
    return join(root, globSync(pattern, { cwd: root })[0]!);
  }

  get #wasRepaired(): boolean {
    return globSync("damaged-*", { cwd: this.#folder }).length > 0;
  }

  async run(): Promise<StoryResult> {
    const { wallMs } = systemClock;
    systemClock.wallMs = () => wallMs() + this.#aheadMs;
    try {
      await this.#fill();
      const victim = await this.#damage();
      await this.#use(victim);
      await this.#collect();
      await this.#checkRepair();
    } catch (error) {
      const reason = toCoterieError(error).message;
      this.#findings.violations.add(error instanceof DeadEnd ? reason : `stalled: ${reason}`);
    } finally {
      await Promise.all(Object.values(this.#nodes).map((node) => node.stop()));
      this.#badSector?.[Symbol.dispose]();
      systemClock.wallMs = wallMs;
      rmSync(this.#directory, { recursive: true, force: true });
    }
    return { violations: [...this.#findings.violations], happened: this.#findings.happened };
  }

  async #start(name: "ann" | "bob", ticket?: string): Promise<void> {
    // Other modes of the simulator need not load the daemon.
    const { openNode } = await import("../../src/daemon/daemon.ts");
    this.#failure = undefined;
    this.#nodes[name] = await openNode({
      dataDir: join(this.#directory, name),
      settings: { ...settings, "node.name": name },
      onFailure: (isRepairable) => (this.#failure = isRepairable ? "repairable" : "fatal"),
      ...(ticket !== undefined && { ticket }),
    });
  }

  /** Leaves Ann stopped, with everything in her database, and that large enough for a seal. */
  async #fill(): Promise<void> {
    const { ns } = this.#plan;
    await this.#start("bob");
    await this.#start("ann", (await this.#bob.client.request("POST /v1/invite")).ticket);
    if (ns !== "default") {
      await this.#bob.client.request("POST /v1/namespaces/{ns}", { ns, json: { write: ["all"] } });
      await this.#untilEqual("default");
      await this.#ann.client.request("PUT /v1/namespaces/{ns}/copy", { ns });
    }
    await this.#untilEqual();
    await this.#ann.write(ns, { put: Object.fromEntries(deletedKeys.map((key) => [key, key])) });
    for (let round = 0; round < 2; round++) await this.#changeAll();
    await this.#ann.write(ns, { delete: deletedKeys });
    await this.#untilEqual();
    await this.#ann.stop();
    const store = openStore(this.#folder);
    store.transaction((tx) => tx.put(metaKey("padding"), Buffer.alloc(stopRecordBytesMin)));
    await store.close();
  }

  async #changeAll(): Promise<void> {
    await Promise.all(this.#items.map((item) => item.change(this.#ann, ++this.#steps)));
  }

  /** Returns the item whose row was hit, if any. Ann runs afterwards. */
  async #damage(): Promise<Item | undefined> {
    const { place, moment } = this.#plan;
    const needsJournal = place === "the journal" || moment === "after a crash";
    if (needsJournal || moment === "while running") await this.#start("ann");
    if (needsJournal) {
      await this.#untilEqual();
      await this.#changeAll();
      await this.#untilEqual();
    }
    if (moment === "while running") {
      const victim = this.#spoil();
      await sleep(pathValidMs);
      return victim;
    }
    if (needsJournal) await this.#stopWithoutCheckpoint();
    const verification = checkStore(this.#folder)!;
    const victim = this.#spoil();
    // The new seal stands for the stat data that a disk would not have changed.
    if (moment === "after a clean stop") writeStopRecord(this.#folder, verification);
    else removeStopRecord(this.#folder);
    await this.#start("ann");
    return victim;
  }

  /** Leaves the journals, as a crash does, and as the stop of a store over 32 MiB does. */
  async #stopWithoutCheckpoint(): Promise<void> {
    const { checkpoint } = Database.prototype;
    Database.prototype.checkpoint = () => {
      throw new Error("database or disk is full");
    };
    await this.#ann.stop().finally(() => (Database.prototype.checkpoint = checkpoint));
  }

  #spoil(): Item | undefined {
    const { place, damage } = this.#plan;
    const itemOf = (key: string): Item | undefined =>
      this.#items.find(({ label }) => key.includes(label));
    // A directory has most rows, but a write builds on none of them.
    const isUsed = (key: string): boolean => itemOf(key)?.label.startsWith("directory") === false;
    const { path, at, key, bit } = drawSpot(this.#folder, place, isUsed, this.#prng);
    const bytes = readFileSync(path);
    if (damage === "flipped bit" && bit !== undefined) bytes[at]! ^= bit;
    else spoil(bytes, at, damage === "failed read" ? "zeroed page" : damage, this.#prng);
    writeFileSync(path, bytes, { flag: "r+" });
    if (damage === "failed read") this.#badSector = badSector(path, at);
    this.#findings.count(`store: hit ${itemOf(key)?.label.split(" ")[0] ?? "another row"}`);
    return itemOf(key);
  }

  /** Ann changes the victim before a read can reveal the damage. After a repair, she does not wait for Bob's copy either. */
  async #use(victim: Item | undefined): Promise<void> {
    this.#steps = firstRemoval;
    const others = this.#prng.some(this.#items, 8);
    for (const item of victim === undefined ? others : [victim, ...others]) {
      // Until a repaired copy is in sync, it refuses writes if private, and a removal from a set would find nothing.
      const isHasty = this.#plan.ns === "default" && item.label.startsWith("counter");
      if (!isHasty && this.#wasRepaired) await this.#untilEqual();
      await this.#attempt(() => item.change(this.#ann, ++this.#steps));
    }
    await this.#compare();
  }

  async #compare(): Promise<void> {
    const check = async (rule: string, name: "ann" | "bob"): Promise<true> => {
      for (const item of this.#items) {
        const fault = await item.faultOn(this.#nodes[name]!);
        if (fault !== undefined) throw new DeadEnd(`${rule}: on ${name}, ${fault}`);
      }
      return true;
    };
    do await this.#untilEqual();
    while (
      !(await this.#attempt(() => check("spread", "bob").then(() => check("trusted", "ann"))))
    );
  }

  /** Two days pass, and Ann's next start collects the deletions that Bob has confirmed. */
  async #collect(): Promise<void> {
    const { ns } = this.#plan;
    const waiting = async (node: OpenNode): Promise<number> =>
      ns === "default"
        ? (await node.client.request("GET /v1/status")).state.entries
        : (await node.client.request("GET /v1/namespaces/{ns}", { ns })).deletionBytes!;
    const before = await waiting(this.#bob);
    const isCollected = async (): Promise<boolean> =>
      (await waiting(this.#bob)) <= before - deletedKeys.length / 2;
    this.#aheadMs = 2 * dayMs;
    // A repair forgets Bob's confirmations, and a start may come before the next.
    await this.#until("leaked: the deletions are not collected", async () => {
      await this.#ann.stop();
      await this.#start("ann");
      await this.#untilEqual();
      return isCollected();
    });
    await this.#compare();
  }

  /** Damage that nothing has read is found by the verification that is due after a week. */
  async #checkRepair(): Promise<void> {
    const wasNoticed = this.#wasRepaired;
    await this.#ann.stop();
    const isLeft = isDamaged(scanStore(this.#folder)!);
    if (!wasNoticed && !isLeft) return this.#findings.count("store: the damage had no effect");
    this.#findings.count(`store: repaired ${wasNoticed ? "at once" : "after a week"}`);
    if (isLeft) this.#aheadMs += 7 * dayMs;
    await this.#start("ann");
    if (isLeft) await this.#compare();
    const { problems } = await this.#ann.client.request("GET /v1/health");
    if (!problems.some(({ code }) => code === "STORE_REPAIRED"))
      throw new DeadEnd("unrepaired: status does not name the damage");
  }

  /** Returns undefined if Ann's store has failed meanwhile. She is then started again. */
  async #attempt<T>(work: () => Promise<T>): Promise<T | undefined> {
    try {
      const result = await work();
      if (this.#failure === undefined) return result;
    } catch (error) {
      if (error instanceof DeadEnd) throw error;
      if (this.#failure === undefined)
        throw new DeadEnd(`unrepaired: no repair follows: ${toCoterieError(error).message}`);
    }
    if (this.#failure === "fatal") throw new DeadEnd("unrepaired: the daemon ends");
    if (++this.#restarts > 1) throw new DeadEnd("unrepaired: the store fails again");
    this.#findings.count("store: found while running");
    await this.#ann.stop();
    await this.#start("ann");
    return undefined;
  }

  async #untilEqual(ns: string = this.#plan.ns): Promise<void> {
    const digestOf = async ({ client }: OpenNode): Promise<string | undefined> => {
      const { state, connections } = await client.request("GET /v1/status");
      if (connections === 0) return undefined;
      if (ns === "default") return state.digest;
      const { copy, digest } = await client.request("GET /v1/namespaces/{ns}", { ns });
      return copy === "ready" ? state.digest + digest! : undefined;
    };
    await this.#until("stalled: the members do not become equal", async () => {
      const own = await this.#attempt(() => digestOf(this.#ann));
      return own !== undefined && own === (await digestOf(this.#bob));
    });
  }

  async #until(violation: string, holds: () => Promise<boolean>): Promise<void> {
    const endMs = performance.now() + patienceMs;
    while (!(await holds())) {
      if (performance.now() > endMs) throw new DeadEnd(violation);
      await sleep(20);
    }
  }
}

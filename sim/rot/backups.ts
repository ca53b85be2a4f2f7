/**
 * A node with an earlier backup is damaged, and backed up again. Then the backup file is damaged. Whatever is called valid must restore
 * to what the story has written, and an earlier backup may only give way to such a one.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { BackupReader, encodeBackup } from "../../src/features/safety/backup/format.ts";
import { stopRecordBytesMin } from "../../src/host/store/clean-stop.ts";
import { exitCodes } from "../../src/core/errors.ts";
import { State } from "../../src/state/state.ts";
import { rot } from "../../harness/bit-rot.ts";
import { Prng } from "../engine/prng.ts";
import { Findings } from "../folders/findings.ts";
import type { StoryResult } from "../folders/restores.ts";
import { type Damage, damages, moments, spoil } from "./damage.ts";
import { RealNode, type Result } from "./real-node.ts";
import { damageFile, rewriteUnnoticed } from "./small-file-damage.ts";

/** Values by namespace and key, with a space between them. */
type Model = ReadonlyMap<string, string>;

const namespaces = ["default", "@pay"] as const;
const largeValueBytes = 250_000;

export async function simulateBackupRot(seed: number): Promise<StoryResult> {
  const directory = fs.mkdtempSync(join(tmpdir(), "coterie-rot-"));
  const story = new BackupStory(new Prng(seed).fork("backup rot"), directory);
  try {
    await story.play();
  } finally {
    await story.node.stop();
    fs.rmSync(directory, { recursive: true, force: true });
  }
  return { violations: [...story.findings.violations], happened: story.findings.happened };
}

class BackupStory {
  readonly findings = new Findings();
  node: RealNode;
  readonly #prng: Prng;
  readonly #directory: string;
  readonly #folder: string;
  readonly #model = new Map<string, string>();
  /** The options that encrypt a backup, and those that open it. */
  #keys = { write: [] as string[], read: [] as string[] };
  /** If false, each backup replaces the same file. */
  #isPruned = true;
  #restores = 0;

  constructor(prng: Prng, directory: string) {
    this.#prng = prng;
    this.#directory = directory;
    this.#folder = join(directory, "backups");
    this.node = new RealNode(join(directory, "node"));
  }

  async play(): Promise<void> {
    const prng = this.#prng;
    const place = prng.pick(["store", "store", "rows", "rows", "new backup"] as const);
    this.#isPruned = prng.chance(0.5);
    await this.#setUp(place === "store");
    const first = await this.#backUp();
    if (first.code !== 0) return this.#fail("stalled", `a whole node has no backup: ${first.err}`);
    await this.#write("later");
    if (place === "store") await this.#damageStore();
    else if (place === "rows") await this.#loseRows();
    else await this.#damageNewBackup();
    if (this.findings.violations.size > 0) return;
    await this.#forgetBatch();
    await this.#damageBackup();
    const leftovers = fs.readdirSync(this.node.dataDir).filter((name) => name.includes("unpacked"));
    if (leftovers.length > 0) this.#fail("leaked", `a check has left ${leftovers.join()}`);
  }

  async #setUp(isLarge: boolean): Promise<void> {
    fs.mkdirSync(this.#folder);
    if (this.#prng.chance(0.3)) {
      const [identity, file] = [await generateIdentity(), join(this.#directory, "key")];
      fs.writeFileSync(file, identity, { mode: 0o600 });
      const recipient = await identityToRecipient(identity);
      this.#keys = { write: ["--recipient", recipient], read: ["--identity", file] };
      this.findings.count("stories with encrypted backups");
    }
    await this.node.start();
    await this.node.run("namespace create @pay");
    await this.node.run("token create board --namespace board");
    await this.#write("first");
    if (!isLarge) return;
    // The history of this key makes the store large enough for a seal, and is not in backups.
    for (let bytes = 0; bytes <= stopRecordBytesMin; bytes += largeValueBytes)
      await this.#put("default", { large: `${bytes} `.padEnd(largeValueBytes, "x") });
  }

  /** Writes a few batches into each namespace. Some overwrite or delete earlier keys. */
  async #write(word: string): Promise<void> {
    const prng = this.#prng;
    for (const namespace of namespaces) {
      for (let batch = 0; batch < 3; batch++) {
        const keys = Array.from({ length: 20 }, () => `键 ${prng.below(300)}`);
        const values = keys.map((key) => [key, `${word} ${prng.u32()}`]);
        await this.#put(namespace, Object.fromEntries(values) as Record<string, string>);
      }
      const key = `键 ${prng.below(300)}`;
      await this.node.open.delete(namespace, key);
      this.#model.delete(`${namespace} ${key}`);
    }
  }

  async #put(namespace: string, put: Record<string, string>): Promise<void> {
    await this.node.open.write(namespace, { put });
    for (const [key, value] of Object.entries(put)) this.#model.set(`${namespace} ${key}`, value);
  }

  /** SQLite reports a failed read as it does a zeroed page. */
  async #damageStore(): Promise<void> {
    const prng = this.#prng;
    const [damage, moment] = [prng.pick(damages), prng.pick(moments)];
    const change = (bytes: Buffer): void => {
      // The key of a batch is 13 and its number, which is below 2^24 here.
      const keys = [...bytes.toString("latin1").matchAll(/\r\0\0\0/g)].map(({ index }) => index);
      const at = prng.chance(0.8) ? prng.pick(keys) : 4_096 + prng.below(bytes.length - 4_096);
      spoil(bytes, at, damage === "flipped bit" ? damage : "zeroed page", prng);
    };
    await this.node.restart();
    if (moment === "after a crash") await this.#crash();
    else if (moment === "after a clean stop") await this.node.stop();
    const store = join(this.node.dataDir, "store");
    if (moment === "after a clean stop") rot(store, change);
    else rewriteUnnoticed(join(store, "data.db"), change);
    if (moment !== "while running") await this.node.start();
    this.findings.count(`stores with a ${damage} ${moment}`);
    await this.#recover(await this.#checkedBackUp());
  }

  /** A node cannot be killed within a process, so the story goes on with a copy of its files. */
  async #crash(): Promise<void> {
    const copy = new RealNode(join(this.#directory, "crashed"));
    const filter = (path: string): boolean => !path.includes("control.sock");
    fs.cpSync(this.node.dataDir, copy.dataDir, { recursive: true, filter });
    fs.chmodSync(copy.dataDir, 0o700);
    await this.node.stop();
    this.node = copy;
  }

  /** A store skips a batch without an error. Writes during the backup may hide that from a count of its entries. */
  async #loseRows(): Promise<void> {
    const prng = this.#prng;
    const [isPrivate, isBusy] = [prng.chance(0.5), prng.chance(0.5)];
    // oxlint-disable-next-line typescript/unbound-method -- It is called on its state below.
    const { batchSlices } = State.prototype;
    State.prototype.batchSlices = function* (this: State, maxBytes) {
      const isVictim = this.namespaces().includes("default") !== isPrivate;
      if (!isVictim) {
        yield* batchSlices.call(this, maxBytes);
        return;
      }
      const [whole = []] = batchSlices.call(this, Infinity);
      const lost = whole.findLast(({ entries }) => entries > 1);
      yield whole.filter((batch) => batch !== lost);
      if (!isBusy) return;
      // This looks as if the other entries were written again during the backup.
      yield whole.filter((batch) => batch !== lost);
      const revision = this.revision() + 1n;
      Object.assign(this, { revision: () => revision });
    };
    const result = await this.#checkedBackUp().finally(() => {
      State.prototype.batchSlices = batchSlices;
    });
    const kind = `${isBusy ? "busy" : "idle"} ${isPrivate ? "private" : "public"}`;
    this.findings.count(`${kind} stores that skipped a batch`);
    if (!isBusy && !this.node.hasFailed)
      this.#fail("unrepaired", "a store that skipped a batch has not been found damaged");
    await this.node.restart();
    await this.#recover(result);
  }

  /** The disk of the backups returns other bytes than it was given. */
  async #damageNewBackup(): Promise<void> {
    const damage = this.#prng.pick(damages);
    const { open } = fs.promises;
    const earlier = this.#backups();
    using stack = new DisposableStack();
    const openDamaged = (...given: Parameters<typeof open>): ReturnType<typeof open> => {
      const [path, flags] = [String(given[0]), given[1]];
      const isNew = dirname(path) === this.#folder && !earlier.includes(path);
      if (flags !== "r" || !isNew) return open(...given);
      restoreOpen();
      stack.use(this.#damage(path, damage));
      return fs.promises.open(...given);
    };
    const restoreOpen = (): void => replaceOpen(open);
    stack.defer(restoreOpen);
    replaceOpen(openDamaged);
    const result = await this.#checkedBackUp();
    stack.dispose();
    this.findings.count(`new backups with a ${damage}`);
    if (result.code === 0) this.#fail("spread", "an earlier backup gave way to an unchecked one");
    await this.#recover(result);
  }

  /** Backs up a node that may be damaged. */
  async #checkedBackUp(): Promise<Result> {
    const contents = (): string[] => this.#backups().map((path) => fs.readFileSync(path, "latin1"));
    const before = contents();
    const result = await this.#backUp();
    const after = contents();
    const areKept = before.every((each) => after.includes(each));
    if (result.code !== 0) {
      this.findings.count("backups that failed");
      if (!areKept) this.#fail("spread", "a backup that failed has removed an earlier one");
      if (after.length > before.length)
        this.#fail("leaked", "a backup that failed has left a file");
      return result;
    }
    // A repair has lost data, and the restore of a later backup says so.
    const isRepaired = await this.#isRepaired();
    const restored = await this.#restore(this.#backups().at(-1)!, isRepaired);
    if (restored === undefined) this.#fail("trusted", "a new backup cannot be restored");
    else if (isRepaired) {
      this.findings.count("backups after a repair");
      if (!areKept) this.#fail("spread", "a backup after a repair has displaced the whole one");
    } else if (isEqual(restored, this.#model)) this.findings.count("backups that restored whole");
    else this.#fail("trusted", "a new backup lacks values");
    return result;
  }

  /** After a failed backup, the daemon's restart is enough for the next one to succeed. */
  async #recover({ code }: Result): Promise<void> {
    if (code === 0) return;
    if (this.node.hasFailed) await this.node.restart();
    const next = await this.#checkedBackUp();
    if (next.code !== 0) this.#fail("unrepaired", `backups keep failing: ${next.err}`);
  }

  async #isRepaired(): Promise<boolean> {
    return (await this.node.attempt("status --json")).out.includes("STORE_REPAIRED");
  }

  /** Earlier releases wrote such files from a damaged store: their checksum holds, but a batch is missing. */
  async #forgetBatch(): Promise<void> {
    if (this.#keys.read.length > 0) return;
    const records = new BackupReader().push(fs.readFileSync(this.#backups()[0]!));
    const kind = this.#prng.pick(["bundles", "scope"] as const);
    const at = records.findLastIndex((record) => record.kind === kind);
    const record = records[at]!;
    if (!("bundles" in record)) return;
    const lacking = records.with(at, { ...record, bundles: record.bundles.slice(0, -1) });
    const file = join(this.#directory, "lacking.backup");
    fs.writeFileSync(file, Buffer.concat(await Array.fromAsync(encodeBackup(lacking))));
    this.findings.count("backups that lack a batch");
    if ((await this.node.attempt("backup --verify", file)).code === 0)
      this.#fail("trusted", "a backup that lacks a batch is called valid");
  }

  async #damageBackup(): Promise<void> {
    const [file, damage] = [this.#backups().at(-1)!, this.#prng.pick(damages)];
    using _ = this.#damage(file, damage);
    this.findings.count(`backups with a ${damage}`);
    const uses = [
      ["backup --verify", file],
      ["export --from-backup", file],
      ["restore --data-dir", join(this.#directory, "refused"), file],
    ] as const;
    for (const [line, ...paths] of uses) {
      const { code, out, err } = await this.node.attempt(line, ...paths, ...this.#keys.read);
      if (code === 0 || out !== "") this.#fail("trusted", `${line} has used a damaged backup`);
      else if (!err.includes(file)) this.#fail("unrepaired", `${line} names no file: ${err}`);
    }
  }

  #damage(path: string, damage: Damage): Disposable {
    return damageFile(path, damage, this.#prng.below(fs.statSync(path).size), this.#prng);
  }

  #backUp(): Promise<Result> {
    return this.#isPruned
      ? this.node.attempt("backup --keep 1 --to", this.#folder, ...this.#keys.write)
      : this.node.attempt("backup", join(this.#folder, "node.backup"), ...this.#keys.write);
  }

  /** The newest comes last. */
  #backups(): string[] {
    return fs
      .readdirSync(this.#folder)
      .toSorted(
        (a, b) => Number(b.endsWith(".synced")) - Number(a.endsWith(".synced")) || (a < b ? -1 : 1),
      )
      .map((name) => join(this.#folder, name));
  }

  /** Resolves with the values of the restored node, or with undefined if the restore fails. */
  async #restore(file: string, mayBePartial = false): Promise<Model | undefined> {
    const node = new RealNode(join(this.#directory, `restored ${this.#restores++}`));
    const { code } = await node.attempt("restore", file, ...this.#keys.read);
    if (code !== 0 && !(mayBePartial && code === exitCodes.partial)) return undefined;
    const tokens = [node, this.node].map(({ dataDir }) => join(dataDir, "tokens.json"));
    if (!fs.readFileSync(tokens[0]!).equals(fs.readFileSync(tokens[1]!)))
      this.#fail("trusted", "a restored node has other tokens");
    // A restored private namespace waits for another writer, so the node would not serve it.
    const lines = await node.run("export --from-backup", file, ...this.#keys.read);
    const items = lines
      .trimEnd()
      .split("\n")
      .slice(1, -1)
      .map((line) => JSON.parse(line) as Record<"namespace" | "key" | "value", string>);
    return new Map(items.map(({ namespace, key, value }) => [`${namespace} ${key}`, value]));
  }

  #fail(rule: string, what: string): void {
    this.findings.violations.add(`${rule}: ${what}`);
  }
}

function isEqual(a: Model, b: Model): boolean {
  return a.size === b.size && [...a].every(([key, value]) => b.get(key) === value);
}

function replaceOpen(open: typeof fs.promises.open): void {
  Object.assign(fs.promises, { open });
  syncBuiltinESMExports();
}

/**
 * Files rot on nas while ann, who has them intact, is away. Users then do things in any order, and ann returns. The oracle knows only
 * what was written, what each disk has, and what each user has been told.
 */
import {
  historyDirectory,
  tempDirectory,
} from "../../src/features/files/folders/disk/folder-disk.ts";
import { shortId } from "../../src/features/files/folders/explain.ts";
import { verifyFolder } from "../../src/features/files/folders/verify.ts";
import type { Machine } from "../folders/machine.ts";
import { restoreOn } from "../folders/restores.ts";
import { move, remove, treeOf } from "../folders/user.ts";
import { FolderStory, settleMs } from "./folder-story.ts";

export class RottenFiles extends FolderStory {
  #victims: string[] = [];
  /** The victims whose bytes somebody has refused, or that `verify` has read. */
  readonly #exposed = new Set<string>();
  /** The victims whose damage nothing can tell from an edit. */
  readonly #ambiguous = new Set<string>();
  /** The victims that `verify` without `--repair` may have held. */
  #wasVerified = false;

  protected async play(): Promise<void> {
    const { ann, nas, prng, world } = this;
    ann.side = 1;
    this.#victims = prng.some(Object.keys(this.written), 1 + prng.below(3));
    const damage = await this.spoil(this.#victims, "a file");
    if (damage !== "failed read" && !nas.files.showsWritesAfterFlush())
      for (const path of this.#victims) this.#ambiguous.add(path);
    const actions = [
      () => this.#join(),
      async () => this.#touch(damage !== "failed read"),
      () => this.#verify(false),
      () => this.#restart(),
    ];
    for (const act of prng.some(actions, 1 + prng.below(actions.length))) {
      await act();
      await world.run(settleMs);
      this.#checkNamed();
    }
    await this.#returnWithoutBlocks();
    await this.#checkRepairs();
    await this.#checkKept();
    await this.#checkSpace();
  }

  async #join(): Promise<void> {
    const { carl, world } = this;
    const isOld = (world.areHoldersOld = this.prng.chance(0.3));
    world.start(carl);
    await world.run(settleMs);
    for (const [path, data] of Object.entries(this.written)) {
      const has = this.read(carl, path);
      const isVictim = this.#victims.includes(path);
      if (!isVictim) this.check(has === data, "stalled: an intact file does not arrive");
      if (!isVictim || has === data || this.#ambiguous.has(path)) continue;
      this.check(has === undefined, "trusted: damaged bytes were served");
      if (!isOld) this.#exposed.add(path);
      const problem = carl.running!.engine.problemOf(path);
      this.check(problem !== undefined, "unrepaired: the receiver does not name a missing file");
      this.findings.count("folders: damaged files refused");
    }
    world.areHoldersOld = false;
  }

  /** Changes the mode of a victim, or renames it. */
  #touch(isReadable: boolean): void {
    const { nas, prng } = this;
    const path = prng.pick(this.#victims);
    if (!this.#exposed.has(path) && isReadable) this.#ambiguous.add(path);
    if (prng.chance(0.7) || !isReadable) return nas.files.chmod(path, 0o664);
    this.#ambiguous.add(path);
    this.#exposed.delete(path);
    // Systems report the old name first, but the simulator's notifications come in any order.
    nas.eventLoss = 1;
    move(nas, path, `${path} renamed`);
    nas.eventLoss = 0;
    nas.running!.engine.rescan();
  }

  async #verify(repair: boolean): Promise<void> {
    const { nas, world } = this;
    const running = nas.running!;
    await world.run(settleMs);
    const expected = this.#damagedOnNas().filter((path) => !this.#isTold(nas, path));
    const deps = { ...running, engine: () => running.engine };
    const { signal } = new AbortController();
    const { findings } = await world.during(
      verifyFolder(deps, repair, { bytes: 0, total: 0 }, signal),
    );
    const listed = findings.map(({ path }) => path).toSorted();
    this.check(
      listed.join() === expected.toSorted().join(),
      `trusted: verify lists [${listed.join()}], not [${expected.join()}]`,
    );
    const isRight = ({ kind }: (typeof findings)[number]): boolean =>
      kind === (repair ? "repaired" : "damaged");
    this.check(findings.every(isRight), `unrepaired: verify ends with ${JSON.stringify(findings)}`);
    for (const path of expected) {
      this.#exposed.add(path);
      this.#ambiguous.delete(path);
      this.findings.count(`folders: files that verify has ${repair ? "repaired" : "found"}`);
    }
    this.#wasVerified = true;
  }

  async #restart(): Promise<void> {
    await this.world.during(this.nas.stop());
    this.world.start(this.nas);
  }

  #damagedOnNas(): string[] {
    const { nas } = this;
    return this.#victims.filter(
      (path) => nas.files.find(path) && this.read(nas, path) !== this.written[path],
    );
  }

  #isTold({ running }: Machine, path: string): boolean {
    return running!.index.notices.list().some((notice) => notice.path === path);
  }

  #checkNamed(): void {
    const { engine } = this.nas.running!;
    for (const path of this.#damagedOnNas().filter((each) => this.#exposed.has(each)))
      this.check(
        engine.problemOf(path) !== undefined,
        "unrepaired: the holder does not name a damaged file",
      );
  }

  /** Ann answers audits, but sends no files yet. */
  async #returnWithoutBlocks(): Promise<void> {
    const { ann, nas, world } = this;
    world.silent.add(ann);
    ann.side = 0;
    world.connectionsChanged();
    await world.run(settleMs);
    const isKnown = this.#damagedOnNas().some((path) => this.#exposed.has(path));
    if (isKnown) {
      this.check(!(await this.sync(ann, nas)), "trusted: a damaged copy is confirmed");
      this.findings.count("folders: syncs refused for damage");
    }
    world.silent.delete(ann);
    world.connectionsChanged();
    await world.run(settleMs);
  }

  async #checkRepairs(): Promise<void> {
    const { ann, nas, prng } = this;
    if (this.#wasVerified || prng.chance(0.3)) await this.#verify(true);
    for (const path of this.#exposed) {
      this.check(this.read(nas, path) === this.written[path], "unrepaired: a damaged file stays");
      this.findings.count("folders: files repaired");
    }
    await this.checkSavesMove(nas, ann, "after damage");
    this.check(await this.sync(ann, nas), "stalled: sync fails although an intact holder is back");
  }

  /** A version that ann has lost must be named, outlast history, and come back everywhere. */
  async #checkKept(): Promise<void> {
    const { ann, nas, world } = this;
    ann.historyCap = 0;
    await this.passMonth();
    for (const path of this.#victims.filter(
      (each) => this.read(ann, each) !== this.written[each],
    )) {
      this.check(this.#ambiguous.has(path), "spread: proven damage has replaced an intact copy");
      const notice = ann.running!.index.notices.list().find((each) => each.path === path);
      this.check(
        notice !== undefined && this.#isTold(nas, path),
        "spread: an intact copy was replaced unnoticed",
      );
      if (notice === undefined) continue;
      await restoreOn(world, ann, { path, id: shortId(notice.kept!.content)! });
      for (const machine of [ann, nas]) {
        this.check(
          this.read(machine, path) === this.written[path],
          "spread: the earlier version is lost",
        );
        this.check(!this.#isTold(machine, path), "unrepaired: a notice outlasts the restore");
      }
      this.findings.count("folders: suspect changes undone");
    }
  }

  async #checkSpace(): Promise<void> {
    const { ann, nas, world } = this;
    for (const path of Object.keys(treeOf(ann)).filter((each) => !each.includes("/")))
      remove(ann, path);
    await world.run(settleMs);
    await world.during(ann.running!.engine.confirm());
    await world.run(settleMs);
    await this.passMonth();
    const left = [historyDirectory, tempDirectory].flatMap((path) => nas.files.list(path));
    this.check(
      left.length + Object.keys(treeOf(nas)).length === 0,
      `leaked: nas keeps [${left.join()}]`,
    );
  }
}

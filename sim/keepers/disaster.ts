/**
 * All laptops are lost at some moment, and a file on the keeper may have rotted. A new laptop, which may sync only a part, recovers with the
 * root key. Each file must return or be named, nothing intact may be deleted, and `keeper rm` must warn of what only the keeper has.
 */
import { toCoterieError } from "../../src/core/errors.ts";
import { recoverFromKeepers, removeKeeper } from "../../src/features/files/keepers/manage.ts";
import type { KeeperRecovery } from "../../src/features/files/keepers/schema.ts";
import { spareOf } from "../../src/features/files/keepers/server/spares.ts";
import { rulePrefix } from "../../src/private-namespaces/policy.ts";
import { rootKey } from "../../harness/trust.ts";
import { treeOf } from "../folders/user.ts";
import { ampleBytes, Group, signal, turnMs } from "./group.ts";
import { flipBit, Hostility } from "./hostile.ts";
import type { Member } from "./member.ts";
import type { Witness } from "./witness.ts";

export abstract class Recovering extends Group {
  /** Resolves with a new owner that has not joined yet. Of the others, only this keeper is up. */
  protected async heirBeside(
    keeper: Member,
    role: "laptop" | "partial" = "laptop",
  ): Promise<Member> {
    for (const member of this.members) this.shutDown(member, "power cut");
    keeper.node.start();
    const heir = this.add(role, true);
    heir.joins = false;
    heir.node.start();
    await this.pass(turnMs / 2);
    return heir;
  }

  /** Runs `keeper recover --root-key`, and joins the folder. Resolves with the message if it fails. */
  protected async recoverOn(heir: Member): Promise<KeeperRecovery | string> {
    let result: KeeperRecovery | string = "it never ends";
    const work = recoverFromKeepers(heir.context, heir.policy!, [rootKey.seed], signal).then(
      (recovery) => void (result = recovery),
      (error: unknown) => void (result = toCoterieError(error).message),
    );
    await this.runUntilDone(work, 120_000, "recovery: it never ends");
    this.#checkUnread(heir, result);
    heir.joins = true;
    await this.pass(2 * turnMs);
    return result;
  }

  /** A keeper that is off may have later changes, so the result and `status` must name it. */
  #checkUnread(heir: Member, result: KeeperRecovery | string): void {
    if (typeof result === "string") return;
    const off = heir
      .keepers!.exchanges()
      .filter(({ place }) =>
        this.members.some(({ node, peer }) => peer === place.keeper && node.process === undefined),
      );
    if (result.unread.length < off.length || off.some(({ status }) => !status.awaitsRecovery))
      this.report("recovery: it does not name a keeper that is off");
  }

  protected async surviveDisaster(keeper: Member): Promise<void> {
    this.chances = { crash: 0, loss: 0 };
    keeper.quotaBytes = ampleBytes;
    // A laptop that has just crashed would restart after it was lost.
    await this.pass(2_500);
    const lost = this.laptops;
    const heir = await this.heirBeside(keeper, this.prng.pick(["laptop", "partial"]));
    const before = this.oracle.witnessOf(keeper);
    if (heir.policy?.keepers().includes(keeper.peer) !== true || before.items.length === 0) return;
    this.count("disasters");
    const damage = this.#rot(keeper);
    const intact = [...keeper.disk.files.keys()].filter((path) => !damage.includes(path));
    await this.pass(turnMs / 4);
    for (const { peer } of this.prng.chance(0.5) ? lost.slice(1) : [])
      void heir.context.node.scopes.policies.write([
        { scope: this.scope, name: rulePrefix + peer, fields: { access: "none" } },
      ]);
    await this.pass(turnMs / 4);
    const result = await this.recoverOn(heir);
    const isOfHistory = (path: string): boolean =>
      before.history?.sections.some(({ segments }) => segments.has(path.slice(-64))) === true;
    const hasGap = damage.length > 1 && !damage.some(isOfHistory);
    // Without its only commit, a copy is empty.
    if (typeof result === "string") return hasGap ? undefined : this.report(`recovery: ${result}`);
    // The result also covers the other keeper, which may be hostile.
    const { status } = heir.keepers!.exchanges().find(({ place }) => place.keeper === keeper.peer)!;
    if (status.damage === "unread" && !hasGap)
      this.report("recovery: a part of the log is unread, although none has lost both twins");
    if (hasGap && intact.some((path) => before.needs(path) && !keeper.disk.files.has(path)))
      this.report("recovery: it has deleted an intact file of a damaged log");
    if (!result.isUnreadable) await this.#checkFiles(heir, keeper, before, result);
  }

  /** Damages a file, or that and its spare, and returns their paths. */
  #rot(keeper: Member): string[] {
    const { files } = keeper.disk;
    const witness = this.oracle.witnessOf(keeper);
    const path = this.prng.pick([...files.keys()].filter((each) => witness.needs(each)));
    const paths = this.prng
      .pick([[], [path], [path, spareOf(path)]])
      .filter((each) => files.has(each));
    if (paths.length === 0) return [];
    this.hostile.set(
      keeper,
      Object.assign(new Hostility(keeper, this.prng.fork("rot")), { lies: 0 }),
    );
    this.shutDown(keeper, "kill");
    for (const each of paths) files.set(each, flipBit(files.get(each)!, this.prng));
    keeper.node.note(`ROT in ${paths.join(", ")}`);
    keeper.node.start();
    return paths;
  }

  async #checkFiles(
    heir: Member,
    keeper: Member,
    before: Witness,
    { lostFiles }: KeeperRecovery,
  ): Promise<void> {
    const after = this.oracle.witnessOf(keeper);
    const files = before.live.filter(({ entry, file }) => file && !lostFiles.includes(entry.key));
    for (const { entry, file } of files)
      if (after.contentOf(file!) === undefined)
        this.report(`recovery: ${entry.key} is gone, and was not named`);
    const here = new Set(Object.values(treeOf(heir)));
    const absent = files.filter(({ file }) => !here.has(before.contentOf(file!)!));
    const isInConflict = (path: string): boolean =>
      before.live.filter(({ entry }) => entry.key === path).length > 1;
    for (const { entry } of absent)
      if (heir.folder?.engine.isIgnored(entry.key) !== true && !isInConflict(entry.key))
        this.report(`recovery: ${entry.key} has not returned`);
    if (absent.length === 0) return;
    const asking = removeKeeper(heir.context, heir.policy!, keeper.peer, { dryRun: true, signal });
    const check = asking.then(({ losses }) => {
      if (!losses.some(({ message }) => /files? that|only copy/.test(message)))
        this.report(`8: keeper rm does not warn of ${absent[0]!.entry.key}`);
    });
    await this.runUntilDone(check, 120_000, "8: keeper rm never ends");
  }
}

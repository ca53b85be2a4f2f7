/**
 * One run of a folder or private namespace with one or two keepers. Laptops wake, write, sync, crash and lose their access. Then the faults
 * stop, and three turns for each laptop must make all equal. Finally all laptops are destroyed, and the root key must recover everything.
 * Some runs end in a disaster instead, without that calm (disaster.ts).
 */
import { toCoterieError } from "../../src/core/errors.ts";
import { ifFound } from "../../src/core/if-found.ts";
import { authorBytes, peerIdOf } from "../../src/core/ids.ts";
import { hasSameBytes } from "../../src/features/files/folders/model/content.ts";
import type { Item } from "../../src/features/files/keepers/holder/items.ts";
import { keeperLimits } from "../../src/features/files/keepers/limits.ts";
import { removeKeeper } from "../../src/features/files/keepers/manage.ts";
import { removeMember } from "../../src/features/network/members/ranks.ts";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import type { PolicyWrite } from "../../src/private-namespaces/policies.ts";
import { type Access, keeperPrefix, rulePrefix } from "../../src/private-namespaces/policy.ts";
import { noteConfirmation } from "../../src/state/deletions/confirmations.ts";
import { timestampMax } from "../../src/state/hybrid-clock.ts";
import { lastBatchNumber } from "../../src/state/storage/batch-log.ts";
import { tokensOf } from "../folders/ledger.ts";
import { treeOf } from "../folders/user.ts";
import type { Outcome, SimulationOptions } from "../simulation.ts";
import { Recovering } from "./disaster.ts";
import { ampleBytes, gracePeriodMs, signal, turnMs } from "./group.ts";
import { Hostility } from "./hostile.ts";
import type { Member, Role } from "./member.ts";
import { liveItems } from "./oracle.ts";
import { isOrReplaces, keyOf } from "./witness.ts";
import { Workload } from "./workload.ts";

type Facts = { readonly values: readonly string[]; readonly files: readonly string[] };

export function simulateKeepers(seed: number, { print }: SimulationOptions = {}): Promise<Outcome> {
  return new KeeperSimulation(seed, print).run();
}

class KeeperSimulation extends Recovering {
  readonly #workload = new Workload(this.prng.fork("users"), (data) => this.oracle.onContent(data));
  /** As the owner has set it. */
  readonly #access = new Map<Member, Access>();
  /** Those that have ever lost the right to write. */
  readonly #demoted = new Set<Member>();
  readonly #removed = new Set<Member>();
  readonly #removedAt = new Map<Member, number>();
  /** What each had at the end of its last turn. */
  readonly #facts = new Map<Member, Facts | undefined>();
  #meeting = this.prng.pick(["never", "never", "apart", "apart", "sometimes", "sometimes"]);
  #hasCollected = false;
  #syncs = 0;
  #actions = 0;

  get #owner(): Member {
    return this.members[0]!;
  }

  protected async play(): Promise<Outcome> {
    const { prng } = this;
    await this.#found();
    this.chances = { crash: prng.pick([0, 0, 0.002, 0.01]), loss: prng.pick([0, 0, 0.01]) };
    for (let left = 30 + prng.below(50); left > 0; left--) {
      this.#step();
      await this.pass(prng.pick([0, 20, 300, 1_000, 3_000]));
    }
    const honest = this.keepers.find((keeper) => !this.hostile.has(keeper));
    if (honest !== undefined && prng.chance(0.4)) await this.surviveDisaster(honest);
    else await this.#calmDown();
    for (const member of this.members) this.shutDown(member, "kill");
    const { happened } = this;
    return {
      ...this.finish(),
      agreedMs: undefined,
      acknowledged: this.#actions,
      syncs: this.#syncs,
      happened,
    };
  }

  async #calmDown(): Promise<void> {
    await this.#heal();
    if (this.model.violations.length === 0) this.#checkEqual();
    if (this.model.violations.length === 0) await this.#recover();
  }

  async #found(): Promise<void> {
    const { oracle, prng } = this;
    oracle.historyMs = this.isFolder ? prng.pick([0, 20_000, keeperLimits.historyMs]) : 0;
    oracle.heirsOf = (token) => this.#workload.heirsOf(token);
    const roles: Role[] = ["laptop", "laptop", "laptop", "partial", "laptop"];
    this.add("laptop");
    for (let left = 1 + prng.below(3); left > 0; left--)
      this.#access.set(
        this.add(prng.pick(roles)),
        prng.pick(["write", "write", "write", "write", "read", "none"]),
      );
    this.#access.set(this.#owner, "write");
    for (let left = prng.pick([1, 1, 2]); left > 0; left--) {
      const keeper = this.add("keeper");
      keeper.quotaBytes = prng.chance(0.35) ? 8_000 + prng.below(40_000) : ampleBytes;
      if (prng.chance(0.35))
        this.hostile.set(keeper, new Hostility(keeper, prng.fork(keeper.name)));
    }
    for (const { node } of this.members) node.start();
    await this.pass(3_000);
    const settings = [
      ...(this.isFolder ? [{ name: "folder", fields: {} }] : []),
      ...Array.from(this.#access, ([{ peer }, access]) => ({
        name: rulePrefix + peer,
        fields: { access },
      })),
      ...this.keepers.map(({ peer }) => ({
        name: keeperPrefix + peer,
        fields: { on: true, historyMs: oracle.historyMs },
      })),
      // This one was a keeper before it got access.
      { name: keeperPrefix + this.laptops[1]!.peer, fields: { on: false } },
    ];
    this.separate(this.laptops, this.#meeting !== "sometimes");
    for (const laptop of this.#meeting === "never" ? this.laptops.slice(1) : [])
      this.shutDown(laptop, "kill");
    void this.#owner.node
      .process!.node.scopes.create("notes", settings)
      .then(({ id }) => (this.scope = id));
    await this.pass(2_000);
  }

  #step(): void {
    const { prng } = this;
    const awake = this.laptops.filter(({ node }) => node.process !== undefined);
    const [laptop, keeper] = [prng.pick(awake) as Member | undefined, prng.pick(this.keepers)];
    const roll = laptop === undefined ? 0 : prng.below(100);
    if (roll < 12) this.#wake(prng.pick(this.laptops));
    else if (roll < 15) this.shutDown(laptop!, "power cut");
    else if (roll < 19) laptop!.machine.isMetered = !laptop!.machine.isMetered;
    else if (roll < 62) for (let left = prng.pick([1, 1, 4]); left > 0; left--) this.#act(laptop!);
    else if (roll < 76) void this.#sync(laptop!, keeper);
    else if (roll < 79) this.crash(prng.pick([laptop!, keeper]));
    else if (roll < 88) this.#strike(keeper);
    else if (roll < 92) this.#changeAccess();
    else if (roll < 93) void this.#replaceCopy(keeper);
    else if (roll < 96) this.#passYears(laptop!);
    else if (this.#meeting === "sometimes") this.separate(this.laptops, prng.chance(0.6));
  }

  #wake(laptop: Member): void {
    for (const other of this.#meeting === "never" ? this.laptops : [])
      if (other !== laptop) this.shutDown(other, "kill");
    laptop.node.start();
  }

  #act(laptop: Member): void {
    const { folder, held, node } = laptop;
    if (held?.access !== "write" || !held.current.isReady) return;
    this.#actions++;
    if (folder !== undefined && this.prng.chance(0.7))
      return node.note(`USER ${this.#workload.edit(laptop)}`);
    const write = this.#workload.write(held.current.state);
    node.note(
      `USER ${"make" in write || write.body ? "writes" : "deletes"} ${write.type} ${write.key}`,
    );
    held
      .serve()
      .node.write(scopeNamespace, [write])
      .catch((error: unknown) => node.note(`refused: ${toCoterieError(error).message}`));
  }

  /** Resolves with true on success, and never if the laptop crashes. */
  async #sync(laptop: Member, keeper: Member): Promise<boolean> {
    const { folder, held, keepers, node } = laptop;
    if (!keepers || held === undefined || held.access === "none" || (this.isFolder && !folder))
      return false;
    const [claim, copy] = [this.oracle.claimOf(laptop), this.#copyName(keeper)];
    const request = { copies: 1, members: [keeper.peer], signal };
    // It fails if the laptop loses its access meanwhile.
    const events = await ifFound(Array.fromAsync(node.process!.node.durability.sync(request)));
    if (events === undefined) return false;
    const { outcome, dataSets } = events.at(-1)!;
    const progress = dataSets[0]!.members.find(({ peer }) => peer === keeper.peer);
    node.note(`SYNC ${outcome} ${JSON.stringify([progress, dataSets[0]!.withheld])}`);
    if (outcome !== "synced" || progress === undefined) return false;
    if (
      this.hostile.has(keeper) ||
      copy !== this.#copyName(keeper) ||
      copy !== laptop.policy!.keeperRemovedAt(keeper.peer)
    )
      return true;
    this.#syncs++;
    this.oracle.confirm(keeper, claim, (token) => this.#workload.wanted.has(token));
    return true;
  }

  #copyName(keeper: Member): number {
    return this.#removedAt.get(keeper) ?? 0;
  }

  #strike(keeper: Member): void {
    const deed = this.hostile.get(keeper)?.strike();
    if (deed === undefined) return;
    keeper.node.note(`HOSTILE ${deed}`);
    this.count(`keeper ${deed}`);
    if (deed === "forges" || this.prng.chance(0.5)) this.crash(keeper);
  }

  #manage(...writes: Omit<PolicyWrite, "scope">[]): Promise<void> {
    const { scopes } = this.#owner.node.process!.node;
    return scopes.policies.write(writes.map((write) => ({ ...write, scope: this.scope })));
  }

  #changeAccess(): void {
    const [{ process, identity }, subject] = [
      this.#owner.node,
      this.prng.pick(this.laptops.slice(1)),
    ];
    if (process === undefined || this.#removed.has(subject)) return;
    const access = this.prng.pick(["write", "write", "read", "none", "removed"] as const);
    this.#owner.node.note(`ACCESS of ${subject.name}: ${access}`);
    this.count(`access: ${access}`);
    if (access !== "write") this.#demoted.add(subject);
    if (access === "removed") this.#removed.add(subject);
    this.#access.set(subject, access === "removed" ? "none" : access);
    void this.#manage({
      name: rulePrefix + subject.peer,
      fields: { access: this.#access.get(subject) },
    });
    if (access === "removed")
      void removeMember(
        { ...process, identity, members: process.node.members },
        { member: subject.peer },
      );
  }

  /** As `keeper rm` and `keeper add`. The user gives up the history and a damaged part, but stops at a warning of anything else. */
  async #replaceCopy(keeper: Member): Promise<void> {
    const { node, policy } = this.#owner;
    if (policy?.keepers().includes(keeper.peer) !== true) return;
    const { losses } = await removeKeeper(this.#owner.context, policy, keeper.peer, {
      dryRun: true,
      signal,
    });
    if (losses.some(({ message }) => !/earlier versions|damaged part/.test(message))) return;
    node.note(`REPLACES the copy on ${keeper.name}`);
    this.count("copies replaced");
    this.oracle.forget(keeper);
    this.#removedAt.set(keeper, Math.max(node.wallMs(), this.#copyName(keeper) + 1));
    void this.#setKeeper(keeper);
  }

  #setKeeper(keeper: Member): Promise<void> {
    return this.#manage({
      name: keeperPrefix + keeper.peer,
      fields: { on: true, removedAt: this.#copyName(keeper), historyMs: this.oracle.historyMs },
    });
  }

  /** The laptop's deletions stop waiting for the absent, as when they fill their share of the quota. */
  #passYears(laptop: Member): void {
    const { held } = laptop;
    if (held?.access !== "write") return;
    laptop.node.note("COLLECTS");
    this.count("long absences");
    this.#hasCollected = true;
    for (const { node } of this.members) node.skewMs += 3 * gracePeriodMs;
    const { store } = held.current;
    const all = { batchNumber: lastBatchNumber(store), stamp: timestampMax };
    for (const { peer } of this.laptops) noteConfirmation(store, peer, all, gracePeriodMs);
    held.sync.deletions.start();
  }

  get #holders(): Member[] {
    return this.laptops.filter((laptop) => this.#access.get(laptop) !== "none");
  }

  async #heal(): Promise<void> {
    this.chances = { crash: 0, loss: 0 };
    await this.pass(2_500);
    this.#meeting = "never";
    for (const { machine } of this.laptops) machine.isMetered = false;
    for (const keeper of this.keepers) {
      keeper.quotaBytes = ampleBytes;
      if (!this.hostile.has(keeper)) continue;
      this.hostile.get(keeper)!.lies = 0;
      this.shutDown(keeper, "kill");
      keeper.node.start();
    }
    this.#wake(this.#owner);
    await this.pass(turnMs / 4);
    // A crash may have undone the owner's last commands.
    const rules = Array.from(this.#access, ([{ peer }, access]) => ({
      name: rulePrefix + peer,
      fields: { access },
    }));
    await this.runUntilDone(
      Promise.all([
        this.#manage(...rules),
        ...this.keepers.map((keeper) => this.#setKeeper(keeper)),
      ]).then(() => undefined),
      turnMs,
      "thrown: the owner cannot write",
    );
    for (const laptop of this.#demoted) this.#workload.giveUpEditsOf(laptop);
    for (let round = 0; round < 4; round++)
      for (const laptop of this.#holders) await this.#turn(laptop, round);
    await this.#turn(this.#owner, 4);
  }

  /** By now each writer has had its turn, so the owner follows the last advice of `status`. */
  async #giveUpDamage(): Promise<void> {
    for (const { place, status, survey } of this.#owner.keepers!.exchanges()) {
      const keeper = this.keepers.find(({ peer }) => peer === place.keeper)!;
      const cure = async (): Promise<void> => {
        const isUnread = status.damage === "unread";
        const named = [
          ...(status.lack.code === "noContent" ? (status.lack.examples ?? []) : []),
          ...(isUnread ? await survey.filesOnlyThere() : []),
        ];
        for (const path of named)
          if (this.#hasOnlyDemotedRivals(path)) this.#keep(this.#owner, path);
        if (isUnread) return this.#replaceCopy(keeper);
        const live = liveItems(this.#owner.held!.current);
        for (const path of status.hasLostBlocks ? await survey.lostFiles() : [])
          if (live.some((item) => item.entry.key === path && this.#isByDemoted(item)))
            this.#keep(this.#owner, path);
      };
      await this.runUntilDone(cure(), 120_000, "4: a cure never ends");
    }
  }

  /** True if `folder keep` would give up nothing but versions of demoted authors. */
  #hasOnlyDemotedRivals(path: string): boolean {
    const { copy, parts } = this.#owner.folder!;
    const own = parts.index.base(path)?.content;
    const rivals = liveItems(copy).filter(
      ({ entry, file }) => entry.key === path && file && !(own && hasSameBytes(own, file)),
    );
    return rivals.length > 0 && rivals.every((item) => this.#isByDemoted(item));
  }

  /** The laptop wakes alone, and its user follows the advice of `status`. One without keepers needs the owner beside it. */
  async #turn(laptop: Member, round: number): Promise<void> {
    laptop.node.note(`TURN ${round}`);
    this.#wake(laptop);
    await this.pass(turnMs / 2);
    if (round === 0 && this.#hasStrandedVersion(laptop)) await this.#meetOwner(laptop);
    for (const exchange of laptop.held?.access === "write"
      ? (laptop.keepers?.exchanges() ?? [])
      : []) {
      const isHostile = this.hostile.keys().some(({ peer }) => peer === exchange.place.keeper);
      const recovery = exchange.status.formerWriter && {
        seeds: [],
        formerWriters: new Set<string>(),
      };
      if (recovery) this.count("former writers");
      const options = {
        isUrgent: true,
        ...(recovery && { recovery }),
        ...(isHostile && { verifies: true as const }),
      } as const;
      await this.runUntilDone(
        exchange.round(options).then(() => undefined),
        60_000,
        "4: a round never ends",
      );
    }
    await this.pass(turnMs / 2);
    this.#keepOwn(laptop);
    if (laptop === this.#owner && round > 0) await this.#giveUpDamage();
    await this.pass(turnMs / 2);
    this.#facts.set(laptop, this.#factsOf(laptop));
  }

  /** True if it has a demoted author's version of a path that it does not sync. Without the content, no keeper takes that from it. */
  #hasStrandedVersion({ folder, keepers }: Member): boolean {
    if (!folder?.parts.mayWrite || keepers === undefined) return false;
    const logged = this.keepers.flatMap((keeper) => this.oracle.witnessOf(keeper).items);
    return liveItems(folder.copy).some(
      (item) =>
        item.file &&
        this.#isByDemoted(item) &&
        folder.engine.isIgnored(item.entry.key) &&
        !logged.some((each) => isOrReplaces(each, item)),
    );
  }

  async #meetOwner(laptop: Member): Promise<void> {
    this.count("meetings for a stranded version");
    this.separate([laptop, this.#owner], false);
    this.#owner.node.start();
    await this.pass(turnMs);
    this.shutDown(this.#owner, "kill");
  }

  /** The content of a version may have gone with a member that was denied. */
  #keepOwn(laptop: Member): void {
    const { folder } = laptop;
    if (!folder?.parts.mayWrite) return;
    const isOrphan = (path: string): boolean =>
      liveItems(folder.copy).some((item) => item.entry.key === path && this.#isByDemoted(item));
    for (const [path, { kind }] of folder.engine.problems()) {
      if (kind === "waiting" && isOrphan(path)) this.#keep(laptop, path);
    }
  }

  #keep({ folder, node }: Member, path: string): void {
    node.note(`KEEPS ${path}`);
    this.#workload.endAll();
    void folder!.engine.keep(path);
  }

  #isByDemoted({ writer }: Item): boolean {
    return this.#demoted
      .values()
      .some(({ peer }) => peer === peerIdOf(writer.subarray(0, authorBytes)));
  }

  #factsOf(laptop: Member): Facts | undefined {
    if (laptop.held?.current.isReady !== true) return undefined;
    // A demoted author cannot resolve its losing version, and may have overwritten it. If such a version wins, the files show it.
    const values = liveItems(laptop.held.current).filter(
      (item) => item.entry.body && !(item.file && this.#isByDemoted(item)),
    );
    const files = Object.entries(treeOf(laptop)).filter(([, data]) => data !== "/");
    return {
      values: values.map((item) => `${keyOf(item)} ${item.hash.toHex().slice(0, 8)}`),
      files: files.map(([path, data]) => `${path} ${tokensOf(data)[0]} ${data.length}`),
    };
  }

  #compare(laptop: Member, theirs: Facts | undefined, code: string): void {
    const own = this.#facts.get(this.#owner);
    if (own === undefined || theirs === undefined)
      return this.report(`${code}: a copy is not filled`);
    const isOwn = (file: string): boolean =>
      laptop.role !== "partial" || file.startsWith("secret-dir/");
    const differences = [
      ...new Set(own.values).symmetricDifference(new Set(theirs.values)),
      ...new Set(own.files.filter(isOwn)).symmetricDifference(new Set(theirs.files.filter(isOwn))),
    ];
    if (differences.length > 0)
      this.report(`${code}: ${laptop.name} differs from the owner in ${differences.join(", ")}`);
  }

  #checkEqual(): void {
    // A reader cannot append, so no writer learns of what it alone has: a former writer's entries, or a value whose deletion it missed.
    const isComparable = (laptop: Member): boolean =>
      this.#access.get(laptop) === "write" || (!this.#hasCollected && this.#demoted.size === 0);
    for (const laptop of this.#holders) {
      this.count(isComparable(laptop) ? "copies compared" : "readers not compared");
      if (isComparable(laptop)) this.#compare(laptop, this.#facts.get(laptop), "unequal");
    }
    const kept = new Set(Object.values(treeOf(this.#owner)).flatMap(tokensOf));
    for (const token of this.#workload.wanted)
      if (!kept.has(token)) this.report(`4: ${token} is lost`);
    this.oracle.checkStaysDeleted(this.#owner);
    for (const keeper of this.keepers) this.oracle.checkSize(keeper, this.#owner.held!.current);
  }

  /** All laptops and all but one keeper are lost. */
  async #recover(): Promise<void> {
    const keeper = this.prng.pick(this.keepers);
    let isSynced = false;
    const sync = this.#sync(this.#owner, keeper).then((result) => void (isSynced = result));
    await this.runUntilDone(sync, 120_000, "5: sync never ends");
    if (!isSynced) return this.report("5: sync fails without any fault");
    const heir = await this.heirBeside(keeper);
    const result = await this.recoverOn(heir);
    if (typeof result === "string") return this.report(`recovery: ${result}`);
    this.count("recoveries");
    this.#compare(heir, this.#factsOf(heir), "recovery");
  }
}

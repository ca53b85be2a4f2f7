/** Scripted stories in the simulator's world, for the moments that random schedules rarely reach. Its oracle watches each of them. */
import { expect, test } from "vitest";
import { save, treeOf } from "../../../../../sim/folders/user.ts";
import { sealEnvelope } from "../../../../../sim/keepers/envelopes.ts";
import { gracePeriodMs, Group } from "../../../../../sim/keepers/group.ts";
import { Hostility } from "../../../../../sim/keepers/hostile.ts";
import type { Member, Role } from "../../../../../sim/keepers/member.ts";
import { liveItems } from "../../../../../sim/keepers/oracle.ts";
import type { Outcome } from "../../../../../sim/simulation.ts";
import { BinaryWriter, concatBytes, encodeUtf8 } from "../../../../../src/core/codec.ts";
import { fromHex } from "../../../../../src/core/hex.ts";
import { domainTag, sha256 } from "../../../../../src/core/identity.ts";
import { publicKeyOf } from "../../../../../src/core/ids.ts";
import { registerEntry } from "../../../../../src/crdt/register.ts";
import {
  audienceOf,
  type Commit,
  encodeCommit,
  idOf,
} from "../../../../../src/features/files/keepers/format/commit.ts";
import {
  type LogRecord,
  writeRecord,
} from "../../../../../src/features/files/keepers/format/records.ts";
import type {
  Exchange,
  RoundOptions,
} from "../../../../../src/features/files/keepers/holder/exchange.ts";
import {
  decodeRequest,
  type Request,
  type Response,
} from "../../../../../src/features/files/keepers/protocol.ts";
import { spareOf } from "../../../../../src/features/files/keepers/server/spares.ts";
import { scopeNamespace } from "../../../../../src/private-namespaces/genesis.ts";
import {
  type Access,
  keeperPrefix,
  rulePrefix,
} from "../../../../../src/private-namespaces/policy.ts";
import { noteConfirmation } from "../../../../../src/state/deletions/confirmations.ts";
import { timestampMax } from "../../../../../src/state/hybrid-clock.ts";
import { lastBatchNumber } from "../../../../../src/state/storage/batch-log.ts";
import type { Write } from "../../../../../src/state/write.ts";
import { rootKey } from "../../../../../harness/trust.ts";

type Interceptor = (request: Request, honest: () => Promise<Uint8Array>) => Promise<Uint8Array>;
type Question = Exclude<Request, { kind: "changed" }>;
type Forgery = Partial<Commit> & { records?: LogRecord[] };

/** It makes the namespace a folder, and the keeper's disk a fast one. */
const seed = 3;

/** Returns a file's content of this many chunks, all different. */
export const text = (name: string, chunks = 1): string =>
  Array.from({ length: chunks }, (_, at) => `${name} ${at}`.padEnd(64, ".")).join("");

/**
 * Defines a test. Ann, the owner, and bob write to the folder, and cat reads it. They never meet. At first only ann and vps are up.
 * `STORY_TRACE=1` prints the events.
 */
export function story(name: string, script: (world: Story) => Promise<void>): void {
  test(name, async () => expect((await new Story(script).run()).violations).toEqual([]));
}

export class Story extends Group {
  readonly ann = this.add("laptop");
  readonly bob = this.add("laptop");
  readonly cat = this.add("laptop");
  readonly vps = this.add("keeper");
  readonly #script: (world: Story) => Promise<void>;

  constructor(script: (world: Story) => Promise<void>) {
    super(seed, process.env["STORY_TRACE"] ? console.log : undefined);
    this.#script = script;
  }

  protected async play(): Promise<Outcome> {
    const { ann, bob, cat, vps } = this;
    expect(this.isFolder).toBe(true);
    vps.quotaBytes = 10_000_000;
    this.separate(this.laptops, true);
    for (const member of this.members) await this.#enrol(member);
    await this.wait(1_000);
    const created = ann.node.process!.node.scopes.create("notes", [
      { name: "folder", fields: {} },
      { name: rulePrefix + bob.peer, fields: { access: "write" } },
      { name: rulePrefix + cat.peer, fields: { access: "read" } },
      { name: keeperPrefix + vps.peer, fields: { on: true } },
    ]);
    this.scope = (await this.done(created)).id;
    await this.wait(6_000);
    expect([bob, cat].map(({ held }) => held?.current.isReady)).toEqual([true, true]);
    await this.turn(ann);
    await this.#script(this);
    for (const member of this.members) this.shutDown(member, "kill");
    return { ...this.finish(), agreedMs: undefined, acknowledged: 0 };
  }

  wait = (ms = 4_000): Promise<void> => this.pass(ms);

  /** Lets time pass until the work has ended. */
  done = async <Result>(work: Promise<Result>): Promise<Result> => {
    let hasEnded = false;
    const end = (): boolean => (hasEnded = true);
    work.then(end, end);
    await this.time.runUntil(this.time.nowMs + 60_000, () => hasEnded);
    expect(hasEnded, "the work ends").toBe(true);
    return work;
  };

  stop = (member: Member): void => this.shutDown(member, "kill");

  /** Afterwards it is the only laptop that is up. */
  turn = async (laptop: Member, forMs = 5_000): Promise<void> => {
    for (const other of this.laptops) if (other !== laptop) this.stop(other);
    laptop.node.start();
    await this.wait(forMs);
  };

  restart = async (member: Member, forMs = 5_000): Promise<void> => {
    this.stop(member);
    member.node.start();
    await this.wait(forMs);
  };

  /** Lets the laptops reach each other, or parts them again. */
  meet = (areTogether = true): void => this.separate(this.laptops, !areTogether);

  /** Resolves with a new laptop that has no access, and is down. Ann must be up. */
  admit = async (role: Role = "laptop"): Promise<Member> => {
    const laptop = this.add(role);
    this.separate(this.laptops, true);
    await this.#enrol(laptop);
    await this.wait(1_000);
    this.stop(laptop);
    return laptop;
  };

  /** Starts the member, and has ann publish its grant, as if she had just signed it. */
  async #enrol({ node }: Member): Promise<void> {
    node.start();
    const grants = [...node.process!.admission.roster.statements];
    const { admission } = this.ann.node.process!;
    admission.roster.add(grants);
    await this.done(admission.publish(grants));
  }

  /** The deletions of this laptop stop waiting for the others, and are collected. */
  collect = async ({ held }: Member): Promise<void> => {
    for (const { node } of this.members) node.skewMs += 3 * gracePeriodMs;
    const { store } = held!.current;
    const all = { batchNumber: lastBatchNumber(store), stamp: timestampMax };
    for (const { peer } of this.laptops) noteConfirmation(store, peer, all, gracePeriodMs);
    held!.sync.deletions.start();
    await this.wait();
  };

  save = async (laptop: Member, files: Record<string, string>): Promise<void> => {
    for (const [path, data] of Object.entries(files)) save(laptop, path, data);
    await this.wait();
  };

  /** `undefined` deletes the key. */
  put = async (laptop: Member, values: Record<string, string | undefined>, thenMs = 1_000) => {
    const writes = Object.entries(values).map(([key, value]) =>
      registerEntry(
        key,
        value === undefined ? undefined : { kind: "text", bytes: encodeUtf8(value) },
      ),
    );
    await this.write(laptop, writes, thenMs);
  };

  write = async (laptop: Member, writes: Write[], thenMs = 1_000): Promise<void> => {
    await this.done(laptop.held!.serve().node.write(scopeNamespace, writes));
    await this.wait(thenMs);
  };

  /** A laptop's live entries, as a commit has them. */
  recordsOf = ({ held }: Member): LogRecord[] =>
    held!.current.state
      .batchRecordsAfter(0, Infinity)
      .map(({ bundle }) => ({ kind: "bundle", bundle }));

  /** The contents of the live files in the keeper's log. */
  sealedFiles = (): Record<string, string | undefined> => {
    const log = this.log();
    return Object.fromEntries(
      log.live.flatMap(({ entry, file }) => (file ? [[entry.key, log.contentOf(file)]] : [])),
    );
  };

  /** The keys of all entries in the keeper's log, in its order. */
  logged = (): string[] => this.log().items.map(({ entry }) => entry.key);

  incidentOf = (laptop: Member) => this.exchange(laptop).status.incident?.kind;

  /** Leaves the keeper room for short entries, but for no large file or value. */
  fill = (): void => void (this.vps.quotaBytes = 3 * this.vps.disk.bytes + 6_000);

  /** Changes cat's access, so that a writer which is up replaces the log. */
  checkpoint = async (): Promise<void> => {
    const [first] = this.paths("commit");
    const access = this.ann.policy!.accessOf(this.cat.peer) === "read" ? "none" : "read";
    await this.allow(this.cat, access, 4_000);
    expect(this.paths("commit")).not.toContain(first);
  };

  /** Sets how long the keeper has earlier versions. Ann must be up. */
  keepHistory = (historyMs: number): Promise<void> =>
    this.manage(keeperPrefix + this.vps.peer, { on: true, historyMs }, 8_000);

  /** The earlier versions that a laptop finds on the keeper, each as its path and content. */
  past = async (laptop: Member): Promise<string[]> => {
    const { versions } = await this.done(laptop.keepers!.past(this.scope));
    const log = this.log();
    return versions
      .flatMap(({ content, path }) =>
        content.kind === "file" ? `${path}: ${log.contentOf(content, true)?.split(" ")[0]}` : [],
      )
      .toSorted();
  };

  /** Lets this much time go by on all clocks. */
  age = async (ms: number): Promise<void> => {
    for (const { node } of this.members) node.skewMs += ms;
    await this.wait();
  };

  /** Runs `work` just before the keeper gets the next request of this kind. */
  before = (kind: Request["kind"], work: () => Promise<unknown>): void => {
    let hasRun = false;
    this.corrupt(async (request, honest) => {
      if (request.kind !== kind || hasRun) return honest();
      hasRun = true;
      await work();
      return honest();
    });
  };

  /** Lets this many commits through, and holds up all later ones. */
  appendOnly = (count: number): void =>
    this.corrupt(({ kind }, honest) =>
      kind === "append" && count-- <= 0 ? new Promise(() => undefined) : honest(),
    );

  files = (laptop: Member): Record<string, string> => treeOf(laptop);

  /** The keys and paths that have a value on a laptop, or in the keeper's log. */
  keys = (member: Member): string[] =>
    (member === this.vps ? this.log().live : liveItems(member.held!.current))
      .flatMap(({ entry, isRemoval }) => (isRemoval ? [] : entry.key))
      .toSorted();

  /** The keeper's log, as the root key opens it. */
  log = () => this.oracle.witnessOf(this.vps);

  exchange = (laptop: Member): Exchange => laptop.keepers!.exchanges()[0]!;

  round = (laptop: Member, options: RoundOptions = {}) =>
    this.done(this.exchange(laptop).round(options));

  /** Since the laptop's start. */
  counted = (laptop: Member, name: string): number =>
    laptop.node.process!.metrics.read()[`keepers.${name}`] ?? 0;

  /** Ann must be up. */
  manage = async (name: string, fields: Record<string, unknown>, thenMs = 2_000) => {
    const { policies } = this.ann.node.process!.node.scopes;
    await this.done(policies.write([{ scope: this.scope, name, fields }]));
    await this.wait(thenMs);
  };

  /** The first round may reach the keeper before the rule does, so the default includes a retry. */
  allow = ({ peer }: Member, access: Access, thenMs = 4_000): Promise<void> =>
    this.manage(rulePrefix + peer, { access }, thenMs);

  /** Calls the keeper's server in the name of a member. */
  ask = (member: Member, request: Question): Promise<Response> =>
    this.done(this.send(member, request));

  /** As `ask`, but it lets no time pass, and so can be used while time is passing. */
  send = ({ peer }: Member, request: Question): Promise<Response> =>
    this.vps.keepers!.server.answer(peer, { ...request, scope: this.scope });

  /** From now on the oracle expects nothing of the keeper, and `answer` stands between it and the laptops. */
  corrupt = (answer: Interceptor = (_, honest) => honest()): void => {
    const hostility = new Hostility(this.vps, this.prng.fork("hostility"));
    hostility.answer = (request, honest) => answer(decodeRequest(request), honest);
    this.hostile.set(this.vps, hostility);
  };

  /** The paths of the keeper's commits in their order, or of its objects. */
  paths = (kind: "commit" | "object"): string[] =>
    [...this.vps.disk.files.keys()]
      .filter((path) => (kind === "commit" ? /\/commit-\d+$/ : /\/[0-9a-f]{64}$/).test(path))
      .toSorted();

  /** Flips a bit in each 16 bytes of a file on the keeper, and of its spare. */
  damage = (path: string): void =>
    this.overwrite(
      path,
      this.vps.disk.files.get(path)!.map((byte, at) => (at % 16 === 0 ? byte ^ 1 : byte)),
    );

  /** Changes a file on the keeper together with its spare. Without bytes, it deletes them. */
  overwrite = (path: string, bytes?: Uint8Array): void => {
    const { files } = this.vps.disk;
    if (!this.hostile.has(this.vps)) this.corrupt();
    for (const each of [path, spareOf(path)].filter((name) => files.has(name))) {
      if (bytes === undefined) files.delete(each);
      else files.set(each, bytes);
    }
  };

  /** Returns a commit that continues the log, and is right in all that `forgery` does not change. */
  commitBy = ({ node }: Member, { records = [], ...forgery }: Forgery = {}): Uint8Array => {
    const { disk, peer: keeper, policy } = this.vps;
    const last = this.paths("commit").at(-1)!;
    const plain = new BinaryWriter();
    for (const record of records) writeRecord(plain, record);
    const readers = [rootKey.publicKey, ...this.laptops.map(({ peer }) => publicKeyOf(peer))];
    return encodeCommit(
      node.identity,
      { scope: this.scope, keeper },
      {
        number: Number(last.slice(-12)) + 1,
        previous: idOf(disk.files.get(last)!),
        isCheckpoint: false,
        audience: audienceOf(policy!, keeper),
        packs: [],
        segments: [],
        sealed: sealEnvelope(this.prng, readers, plain.finish()),
        ...forgery,
      },
    );
  };

  /** Returns a commit of a format that no release has yet. */
  laterCommitBy = ({ node: { identity } }: Member): Uint8Array => {
    const body = Uint8Array.of(2);
    const place = [fromHex(this.scope), publicKeyOf(this.vps.peer)];
    const signed = concatBytes(domainTag("coterie/keeper/commit"), ...place, sha256(body));
    return concatBytes(identity.publicKey, identity.sign(signed), body);
  };

  /** Puts a commit on the keeper's disk as the next one, and restarts the keeper. */
  plant = async (commit: Uint8Array): Promise<void> => {
    const last = this.paths("commit").at(-1)!;
    const number = String(Number(last.slice(-12)) + 1).padStart(12, "0");
    if (!this.hostile.has(this.vps)) this.corrupt();
    this.vps.disk.files.set(last.slice(0, -12) + number, commit);
    await this.restart(this.vps);
  };

  /** Resolves with a record that has a value which this laptop has written while the keeper was down. The laptop is stopped. */
  unsentBy = async (laptop: Member, key: string): Promise<LogRecord> => {
    await this.turn(laptop);
    this.stop(this.vps);
    await this.put(laptop, { [key]: "unsent" });
    const record = this.recordsOf(laptop).at(-1)!;
    this.stop(laptop);
    await this.restart(this.vps, 1_000);
    return record;
  };

  /** Resolves with the outcome of `sync --with vps`, and what the keeper lacked in the end. */
  sync = async (laptop: Member, withinMs = 10_000) => {
    const { clock, node } = laptop.node.process!;
    const ended = new AbortController();
    clock.after(withinMs, () => ended.abort());
    const request = { copies: 1, members: [this.vps.peer], signal: ended.signal };
    let last: { outcome: string | undefined; lacks: unknown } | undefined;
    const follow = async (): Promise<void> => {
      for await (const { outcome, dataSets } of node.durability.sync(request))
        last = { outcome, lacks: dataSets.at(-1)?.members.find((each) => each.isKeeper)?.lacks };
    };
    await this.done(follow()).catch((error: unknown) => {
      if (!ended.signal.aborted) throw error;
    });
    return last;
  };
}

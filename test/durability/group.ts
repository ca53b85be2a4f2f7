/** Members in virtual time that audit each other. Entries move only when a test copies them. */
import { Prng } from "../../sim/engine/prng.ts";
import { SimDisk } from "../../sim/machine/sim-disk.ts";
import { ProcessClock, VirtualTime } from "../../sim/engine/virtual-clock.ts";
import { CoterieError } from "../../src/core/errors.ts";
import type { MemberCalls } from "../../src/core/ports.ts";
import type { DataSet } from "../../src/durability/data-set.ts";
import { Durability } from "../../src/durability/durability.ts";
import type { Receipt } from "../../src/durability/audit-receipts.ts";
import { stateData } from "../../src/durability/state-data.ts";
import type { SyncRequest } from "../../src/durability/sync-run.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { openState, register, testWriter, wallMs } from "../../harness/state.ts";
import { silentLog } from "../../harness/silent-log.ts";

export class Group {
  readonly prng = new Prng(1);
  readonly time = new VirtualTime(this.prng);
  readonly members: Member[] = [];
  calls = 0;

  constructor(size: number) {
    for (let at = 0; at < size; at++) this.members.push(new Member(this, `n${at}`));
  }

  run(forMs: number) {
    return this.time.runUntil(this.time.nowMs + forMs);
  }

  async finish<T>(work: Promise<T>): Promise<T> {
    let isOver = false;
    void Promise.allSettled([work]).then(() => (isOver = true));
    await this.time.runUntil(this.time.nowMs + 600_000, () => isOver);
    return work;
  }
}

export class Member {
  readonly group;
  readonly peer;
  readonly clock;
  readonly disk;
  readonly state;
  readonly data: { -readonly [Key in keyof DataSet]: DataSet[Key] };
  readonly handlers = new Map<string, MemberCalls["call"]>();
  durability!: Durability;
  link: "up" | "cut" | "offline" = "up";
  /** When it went offline, if the others know. */
  leftAt: number | undefined;
  latencyMs = 5;
  copy = "";
  /** Its data sets besides the state. */
  more: DataSet[] = [];
  /** False if the others have to dial it. */
  isNeighbour = true;
  /** Those that it has sent a request. */
  readonly called = new Set<string>();

  constructor(group: Group, name: string) {
    const writer = testWriter(name);
    this.group = group;
    this.peer = writer.identity.peer;
    const clock = (this.clock = new ProcessClock(
      group.time,
      () => wallMs + Math.floor(group.time.nowMs),
    ));
    this.disk = new SimDisk(name, group.prng, { flushesEarly: false });
    const store = this.disk.open(clock);
    const state = (this.state = openState(store, { writer, random: group.prng }));
    this.data = {
      ...stateData("state", { clock, state, store, isReady: () => true }),
      kind: "state",
      name: "state",
      holders: () =>
        new Map(
          group.members.filter((each) => each !== this).map(({ peer, copy }) => [peer, copy]),
        ),
      mayAsk: () => true,
    };
    this.start();
  }

  start(receipts: Receipt[] = []) {
    const { group, clock } = this;
    const memberOf = (peer: string) => group.members.find((each) => each.peer === peer)!;
    const callsOf = (purpose: string): MemberCalls => ({
      call: async (peer, request, signal) => {
        const { link, latencyMs, handlers } = memberOf(peer);
        group.calls++;
        this.called.add(peer);
        await clock.sleep(link === "cut" ? 20_000 : latencyMs, signal);
        if (link !== "up") throw new CoterieError("TIMEOUT", link);
        return handlers.get(purpose)!(this.peer, request, signal);
      },
      serve: (handler) => (this.handlers.set(purpose, handler), () => undefined),
    });
    const isDown = (peer: string) => memberOf(peer).link === "offline";
    const members = {
      isDown,
      isConnected: (peer: string) => !isDown(peer) && memberOf(peer).isNeighbour,
    };
    this.durability?.stop();
    this.durability = new Durability({
      clock,
      members,
      random: group.prng,
      log: silentLog,
      metrics: createMetrics(),
    });
    const [questions, reverseAudits] = [callsOf("questions"), callsOf("reverse")];
    this.durability.start({
      questions,
      reverseAudits,
      receipts,
      dataSets: () => [this.data, ...this.more],
      leftAt: (peer) => memberOf(peer).leftAt,
    });
  }

  put(...keys: string[]) {
    const entries = keys.map((key) => register(key, "value"));
    this.state.author.write([{ namespace: "default", entries }], this.clock.wallMs());
    this.durability.onChange();
  }

  sendTo(...others: Member[]) {
    const bundles = this.state.batchRecordsAfter(0, Infinity).map(({ bundle }) => bundle);
    for (const { state, durability } of others) {
      state.ingestAll(bundles, this.peer, this.clock.wallMs());
      durability.onChange();
    }
  }

  get report() {
    return this.durability.report()[0]!;
  }

  async sync(request: Partial<SyncRequest> = {}) {
    const { signal } = new AbortController();
    const events = this.durability.sync({
      copies: 1,
      members: [],
      timeoutMs: 5_000,
      signal,
      ...request,
    });
    const {
      outcome,
      isBlocked = false,
      dataSets,
    } = (await this.group.finish(Array.fromAsync(events))).at(-1)!;
    return { outcome, isBlocked, ...dataSets[0]! };
  }
}

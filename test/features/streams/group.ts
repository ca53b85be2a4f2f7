/** Three members, of which ann has the readers, and the steps that happen to them. */
import { setTimeout as realDelay } from "node:timers/promises";
import { Prng } from "../../../sim/engine/prng.ts";
import { VirtualTime } from "../../../sim/engine/virtual-clock.ts";
import { toCoterieError } from "../../../src/core/errors.ts";
import { counterAdd, counterDelete } from "../../../src/crdt/counter.ts";
import { logAppends, logDelete } from "../../../src/crdt/log.ts";
import { multiValueWrite } from "../../../src/crdt/multi-value.ts";
import { recordChange, recordDelete } from "../../../src/crdt/record.ts";
import { registerEntry, registerKeyRef } from "../../../src/crdt/register.ts";
import { setAdd, setRemove } from "../../../src/crdt/set.ts";
import { feature as events } from "../../../src/features/network/events/index.ts";
import { apiOf, type FeatureContext } from "../../../src/features/framework/feature.ts";
import { anyBody } from "../../../src/state/write.ts";
import { ranks, signGrant, signRemoval, type Statement } from "../../../src/trust/statement.ts";
import type { TestContext } from "../../support/feature-context.ts";
import { root } from "../../../harness/trust.ts";
import { type Disk, Machine } from "./machine.ts";

export const ns = "default";
export const keys = ["web/a", "web/b", "db/a"] as const;
export const types = ["register", "multi", "record", "counter", "set", "log", "doc"] as const;
export const names = ["ann", "nas", "bob"] as const;
type Name = (typeof names)[number];
type Key = (typeof keys)[number];

export type Step =
  | readonly ["start" | "stop" | "crash" | "remove" | "forget", Name]
  | readonly ["tag" | "label", Name, role: string]
  | readonly ["disk", Name, Disk]
  | readonly ["write" | "delete", Name, (typeof types)[number], Key]
  | readonly ["publish", Name, count: number]
  | readonly ["log", count: number]
  /** The members forget the deletions of registers, as they do after some weeks. */
  | readonly ["collect"]
  | readonly ["folder", "idle" | "syncing" | "warning"]
  | readonly ["wait", ms: number];

export class Group {
  readonly time = new VirtualTime(new Prng(1));
  readonly machines = names.map((name) => new Machine(name, this.time));
  readonly ann = this.machines[0]!;
  /** The statuses that ann may list for each other member. It can tell how a daemon ended only if it has run ever since. */
  readonly truth = new Map<Machine, readonly string[]>();
  /** Ann's only folder. The steps make up its summary, which is all that a hook reads. */
  readonly folder = { name: "notes", state: "idle", revision: 0, warnings: [] as object[] };
  readonly #statements: Statement[] = [];
  #count = 0;

  async start(): Promise<void> {
    for (const machine of this.machines) this.#grant(machine, "web");
    for (const name of names) await this.take(["start", name]);
    await this.pass(3_000);
  }

  async discard(): Promise<void> {
    for (const machine of this.machines) await this.during(machine.discard());
  }

  pass(ms: number): Promise<void> {
    return this.time.runUntil(this.time.nowMs + ms);
  }

  /** Lets virtual time pass slowly, since the work may also wait for a real disk or thread. */
  async during<T>(work: Promise<T>): Promise<T> {
    const done = work.then(
      () => true,
      () => true,
    );
    let ms = 0;
    do await this.pass((ms = Math.min(ms + 5, 50)));
    while (!(await Promise.race([done, realDelay(0, false)])));
    return work;
  }

  isRemoved({ identity }: Machine): boolean {
    return this.ann.daemon!.context.admission.roster.standingOf(identity.peer)?.kind === "removed";
  }

  async take(step: Step): Promise<void> {
    if (step[0] === "wait") return this.pass(step[1]);
    try {
      await this.during(this.#perform(step));
    } catch (error) {
      const isRemoved = this.machines.some(
        (each) => each.name === step[1] && each.daemon?.context.state.isRemoved,
      );
      const refusals = ["STORE_FULL", "NOT_FOUND", "CONFLICT", ...(isRemoved ? ["REFUSED"] : [])];
      if (!refusals.includes(toCoterieError(error).code)) throw error;
    }
    await this.pass(50);
  }

  async #perform(step: Exclude<Step, { 0: "wait" }>): Promise<unknown> {
    const machine = this.machines.find(({ name }) => name === step[1]) ?? this.ann;
    const context = machine.daemon?.context;
    if (step[0] === "disk") return this.#setDisk(machine, step[2]);
    if (step[0] === "folder") return this.#changeFolder(step[1]);
    if (step[0] === "tag") return this.#grant(machine, step[2]);
    if (step[0] === "remove") return machine === this.ann || this.#remove(machine);
    if (step[0] === "start") return context ?? this.#start(machine);
    if (step[0] === "forget") {
      const json = { member: machine.name };
      return this.ann.daemon && this.ann.client.request("POST /v1/members/forget", { json });
    }
    if (context === undefined) return undefined;
    switch (step[0]) {
      case "stop":
      case "crash":
        return this.#end(machine, step[0]);
      case "label":
        return context.membership.setLabels((machine.labels = { role: step[2] }));
      case "write":
      case "delete":
        return write(machine, step[2], step[3], step[0] === "write" ? ++this.#count : undefined);
      case "publish":
        for (let at = 0; at < step[2]; at++)
          await apiOf(machine.withFeatures, events).publish("door", bytesOf(++this.#count));
        return undefined;
      case "log":
        for (let at = 0; at < step[1]; at++) context.log.error(`record ${++this.#count}`);
        return undefined;
      default:
        return this.machines.map(({ daemon }) => daemon && collectDeletions(daemon.context));
    }
  }

  async #start(machine: Machine): Promise<void> {
    await machine.start(this.#statements);
    if (machine !== this.ann) this.truth.set(machine, ["alive"]);
    this.#connect();
  }

  /** Once ann's disk has room again, its hooks get the time to retry saving their positions. */
  async #setDisk(machine: Machine, disk: Disk): Promise<void> {
    const wasFull = machine.disk === "full";
    machine.disk = disk;
    if (machine === this.ann && wasFull && disk !== "full") await this.pass(2_000);
  }

  async #end(machine: Machine, how: "stop" | "crash"): Promise<void> {
    // A hook that cannot save its position at all does not know, after a restart, what it has reported.
    if (machine === this.ann && machine.disk === "full") await this.#setDisk(machine, "low");
    await machine.end(how);
    const unsure = ["offline", "failed"];
    const sure = [how === "stop" ? "offline" : "failed"];
    if (machine !== this.ann) this.truth.set(machine, this.ann.daemon ? sure : unsure);
    else for (const [other] of this.truth) if (!other.daemon) this.truth.set(other, unsure);
  }

  #connect(): void {
    const running = this.machines.flatMap(({ daemon }) => daemon?.context ?? []);
    const admits = (a: TestContext, b: TestContext) => a.admission.roster.isMember(b.net.self);
    for (const a of running)
      for (const b of running)
        if (a !== b && !a.net.isUp(b.net.self) && admits(a, b) && admits(b, a))
          a.net.connect(b.net);
  }

  /** A grant also readmits a member. */
  #grant({ identity: { publicKey: subject } }: Machine, role: string): void {
    const overrides = this.#statements.flatMap((it) =>
      it.kind === "removal" && it.subject === subject ? [it.hash] : [],
    );
    const terms = { subject, signedAtMs: ++this.#count, overrides };
    this.#announce(signGrant(root, { ...terms, rank: ranks.member, tags: { role } }));
  }

  #remove({ identity: { publicKey: subject } }: Machine): void {
    this.#announce(signRemoval(root, { subject, signedAtMs: ++this.#count, keeps: [] }));
  }

  #announce(statement: Statement): void {
    this.#statements.push(statement);
    for (const { daemon } of this.machines) daemon?.context.admission.roster.add([statement]);
    this.#connect();
  }

  #changeFolder(change: "idle" | "syncing" | "warning"): void {
    const { folder } = this;
    if (change !== "warning") Object.assign(folder, { state: change, revision: ++this.#count });
    else folder.warnings = folder.warnings.length > 0 ? [] : [{ message: "a file is in the way" }];
  }
}

const bytesOf = (count: number) => Buffer.from(String(count));

/** Deletes the key if there is no count. */
function write(machine: Machine, type: string, key: Key, count: number | undefined) {
  const { node, state } = machine.daemon!.context;
  const value = count ? { kind: "text" as const, bytes: bytesOf(count) } : undefined;
  if (type === "doc") {
    const json = { edits: [[0, 0, `${count} `]] };
    const route = value ? "POST /v1/doc/{ns}/{key}/edit" : "DELETE /v1/doc/{ns}/{key}";
    return machine.client.request(route, { ns, key, json });
  }
  const writes = {
    register: () => [registerEntry(key, value)],
    multi: () => [multiValueWrite(state, ns, key, value)],
    record: () => [
      value ? recordChange(state, ns, key, [{ name: "a", value }]) : recordDelete(key),
    ],
    counter: () => [value ? counterAdd(key, 1n) : counterDelete(key)],
    set: () => [(value ? setAdd : setRemove)(state, ns, key, "element")],
    log: () => (value ? logAppends(key, [value]) : [logDelete(key)]),
  };
  return node.write(ns, writes[type as keyof typeof writes]());
}

function collectDeletions({ state }: FeatureContext): void {
  for (const key of keys) {
    const entries = [...state.live(registerKeyRef(ns, key))];
    if (entries.length > 0 && !anyBody(entries)) state.remove(entries);
  }
}

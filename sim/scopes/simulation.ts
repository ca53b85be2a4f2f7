/**
 * One run of a private namespace under policy changes and faults. It checks the invariants of docs/internals/private-namespaces.md;
 * the numbers in its messages are theirs.
 */
import { decodeUtf8, encodeUtf8 } from "../../src/core/codec.ts";
import { toCoterieError } from "../../src/core/errors.ts";
import type { FrameChannel } from "../../src/core/ports.ts";
import { getRegister, listRegistersOfAnySize, registerEntry } from "../../src/crdt/register.ts";
import { removeMember, tagMember } from "../../src/features/network/members/ranks.ts";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import type { HeldScope } from "../../src/private-namespaces/held-scope.ts";
import { type Access, type Policy, rulePrefix } from "../../src/private-namespaces/policy.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import type { State } from "../../src/state/state.ts";
import { cutLinks, shapeLinks } from "../actors/link-faults.ts";
import type { Process, SimNode } from "../machine/sim-node.ts";
import type { Outcome, SimulationOptions } from "../simulation.ts";
import { refusals } from "../workload.ts";
import { World } from "../world.ts";
import { makeCareless } from "./careless.ts";
import { createNodes } from "./nodes.ts";
import { creator, type ScopePlan, type Step } from "./plan.ts";

/** Longer than the longest back-off of reconciliation. */
const agreeMsMax = 400_000;
const lookEveryMs = 500;
const expectedErrors = new Set([...refusals, "REFUSED", "CONFLICT", "NOT_FOUND", "STORE_FULL"]);
/** A denial has one byte, and tells nothing. */
const denialBytes = 1;

/** An acknowledged write of a key that nobody else writes. */
type Written = { readonly node: SimNode; readonly generation: number; readonly key: string };

/** What a node has once all agree. */
export type CopyFacts = {
  readonly access: Access;
  readonly values: Readonly<Record<string, string>>;
  readonly setAside: number;
};

export type ScopeOutcome = Outcome & {
  /** By node; undefined where there is no copy. */
  readonly copies: readonly (CopyFacts | undefined)[];
  readonly wasRecovered: boolean;
};

export function simulateScope(
  plan: ScopePlan,
  options: SimulationOptions = {},
): Promise<ScopeOutcome> {
  return new ScopeSimulation(plan, options).run();
}

class ScopeSimulation extends World<ScopeOutcome> {
  readonly #plan: ScopePlan;
  readonly #nodes: SimNode[];
  readonly #careless = new Set<SimNode>();
  readonly #ends = new Set<() => void>();
  readonly #puts: Written[] = [];
  readonly #deletions: Written[] = [];
  /** Those that `delete` has taken, whether it was acknowledged or not. */
  readonly #doomed = new Set<string>();
  #id = "";
  #keys = 0;
  #isRecovered = false;

  constructor(plan: ScopePlan, { print, flushesEarly = false }: SimulationOptions) {
    super(plan.seed, print);
    this.#plan = plan;
    const { prng } = this;
    this.#nodes = createNodes(this.wires, this.model, prng, { ...plan, flushesEarly });
    for (const node of this.#nodes) {
      node.onStart = (process) => this.#watchStreams(node, process);
    }
  }

  protected async play(): Promise<ScopeOutcome> {
    await this.#create();
    const fromMs = this.time.nowMs;
    for (const step of this.#plan.steps) {
      if (step.atMs < this.#plan.healMs) this.time.at(fromMs + step.atMs, () => this.#take(step));
    }
    await this.time.runUntil(fromMs + this.#plan.healMs);
    for (const end of this.#ends) end();
    this.wires.heal();
    const agreedMs = await this.#agree();
    const copies = this.#nodes.map((node) => factsOf(this.#held(node)));
    if (agreedMs !== undefined) await this.#check();
    return {
      ...this.finish(),
      agreedMs,
      acknowledged: this.#puts.length,
      copies,
      wasRecovered: this.#isRecovered,
    };
  }

  async #create(): Promise<void> {
    for (const node of this.#nodes) node.start();
    await this.pass(3_000);
    const { scopes } = this.#nodes[creator]!.process!.node;
    const rules = this.#plan.access.flatMap((access, index) =>
      access === "none" ? [] : { name: rulePrefix + this.#nodes[index]!.peer, fields: { access } },
    );
    void scopes.create("pay", rules).then(async ({ id }) => {
      this.#id = id;
      await this.#write(this.#nodes[creator]!, "first", "value");
    });
    await this.pass(3_000);
    await this.#turnCareless(this.#nodes.at(-1)!);
  }

  async #turnCareless(node: SimNode): Promise<void> {
    const { scopes } = node.process!.node;
    this.#careless.add(node);
    makeCareless(scopes);
    void scopes.join(scopes.policies.get(this.#id)!);
    void this.#held(node)!.update();
    await this.pass(500);
    const forge = (): void => {
      void this.#write(node, `forged ${node.name}`, "value");
      this.time.after(10_000, forge);
    };
    forge();
  }

  #policy(node: SimNode): Policy | undefined {
    return node.process?.node.scopes.policies.get(this.#id);
  }

  #held(node: SimNode): HeldScope | undefined {
    return node.process?.node.scopes.get(this.#id);
  }

  /** Invariant 1, at the moment of sending. */
  #watchStreams(node: SimNode, { net }: Process): void {
    net.onScopeStream = (stream: FrameChannel) => {
      const send = stream.send.bind(stream);
      stream.send = (frame) => {
        const isAllowed = this.#policy(node)?.accessOf(stream.peer) !== "none";
        if (!isAllowed && frame.length > denialBytes) {
          this.model.violation(`1: ${node.name} sent ${frame.length} bytes without access`);
        }
        return send(frame);
      };
    };
  }

  #take(step: Step): void {
    const node = this.#nodes[step.node]!;
    node.note(`step ${JSON.stringify(step)}`);
    if ("forMs" in step) return this.#injure(node, step);
    if (node.process === undefined) return undefined;
    return void this.#act(node, node.process, step).catch((error: unknown) => {
      const { code, message } = toCoterieError(error);
      if (!expectedErrors.has(code)) this.model.violation(`${step.kind} failed: ${message}`);
    });
  }

  async #act(node: SimNode, process: Process, step: Step): Promise<unknown> {
    const { scopes, members } = process.node;
    const policy = this.#policy(node);
    if (step.kind === "tag" || step.kind === "remove") {
      const context = { ...process, identity: node.identity, members };
      const member = this.#nodes[step.subject]!.peer;
      if (step.kind === "remove") return removeMember(context, { member });
      return tagMember(context, { member, tags: ["team=pay"] });
    }
    if (step.kind === "quota") {
      return scopes.policies.write([
        { scope: this.#id, name: "quota", fields: { bytes: step.bytes } },
      ]);
    }
    if (step.kind === "rule") {
      const rule = step.subject === "tag" ? "tag:team" : this.#nodes[step.subject]!.peer;
      return policy?.isManager(node.peer) && this.#setRule(node, rule, step.access);
    }
    if (step.kind === "join")
      return policy && policy.accessOf(node.peer) !== "none" && scopes.join(policy);
    const { current } = this.#held(node) ?? {};
    if (current?.isReady !== true) return undefined;
    if (!this.#isRecovered && !has(current.state, "first")) {
      this.model.violation(`7: ${node.name} is ready without the first entry`);
    }
    if (step.kind === "overwrite")
      return this.#write(node, `shared ${step.atMs % 2}`, `${step.atMs}`);
    const { generation } = current;
    if (step.kind === "delete") {
      const { key } = this.#puts.find((put) => has(current.state, put.key)) ?? {};
      if (key === undefined) return undefined;
      this.#doomed.add(key);
      await this.#write(node, key, undefined);
      return this.#deletions.push({ node, generation, key });
    }
    const key = `key ${this.#keys++}`;
    await this.#write(node, key, "value".repeat(step.kind === "put" ? 1 : 20_000));
    return this.#puts.push({ node, generation, key });
  }

  #write(node: SimNode, key: string, text: string | undefined): Promise<unknown> {
    const value =
      text === undefined ? undefined : { kind: "text" as const, bytes: encodeUtf8(text) };
    return this.#held(node)!
      .serve()
      .node.write(scopeNamespace, [registerEntry(key, value)]);
  }

  #setRule(manager: SimNode, rule: string, access: Access): Promise<void> {
    const write = { scope: this.#id, name: rulePrefix + rule, fields: { access } };
    return manager.process!.node.scopes.policies.write([write]);
  }

  #injure(node: SimNode, fault: Extract<Step, { forMs: number }>): void {
    const end = this.#inject(node, fault);
    const once = (): void => (this.#ends.delete(once) ? end() : undefined);
    this.#ends.add(once);
    this.time.after(fault.forMs, once);
  }

  #inject(node: SimNode, fault: Extract<Step, { forMs: number }>): () => void {
    const [wires, nodes] = [this.wires, this.#nodes];
    if (fault.kind === "cut") return cutLinks(wires, nodes, { ...fault, kind: "cut", shape: "" });
    if (fault.kind === "resets") {
      const shape = { delayMs: 50, jitterMs: 50, resets: 0.02, drops: 0, duplicates: 0 };
      return shapeLinks(wires, nodes, { ...fault, ...shape, kind: "link" });
    }
    if (fault.kind === "clock") {
      node.skewMs += fault.byMs;
      return () => void (node.skewMs -= fault.byMs);
    }
    if (fault.kind === "full disk") {
      const disks = node.scopeStores.disks.map(({ disk }) => disk);
      for (const { faults } of disks) faults.full = true;
      return () => disks.forEach(({ faults }) => void (faults.full = false));
    }
    node.crash(fault.kind);
    return () => {
      for (const { disk } of node.scopeStores.disks) disk.faults.full = false;
      node.start();
    };
  }

  /** Those that the first owner takes for members. */
  #members(): SimNode[] {
    const { roster } = this.#nodes[0]!.process!.admission;
    return this.#nodes.filter((node) => roster.isMember(node.peer) && !this.#careless.has(node));
  }

  #holders(): SimNode[] {
    return this.#members().filter((node) => (this.#held(node)?.access ?? "none") !== "none");
  }

  /** Invariants 2 and 6. Where no ready writer is left, a manager does what the error message says. */
  async #agree(): Promise<number | undefined> {
    const fromMs = this.time.nowMs;
    let why = "";
    while (this.time.nowMs - fromMs < agreeMsMax) {
      await this.pass(lookEveryMs);
      if (this.time.nowMs - fromMs === 20_000) this.#passTime();
      why = this.#disagreement();
      if (why === "") return this.time.nowMs - fromMs;
      if (why === "no ready writer") await this.#recover();
    }
    this.model.violation(`2: no agreement: ${why}`);
    return undefined;
  }

  /** Entries that a clock which was ahead has shared are held back until their time. */
  #passTime(): void {
    const states = this.#members().flatMap((node) => [
      node.process!.state,
      this.#held(node)?.sync.copy.state ?? [],
    ]);
    const leadMs = Math.max(
      ...states.flat().map(({ clock }) => clock.leadMs(this.#nodes[0]!.wallMs())),
    );
    if (leadMs > 0) for (const node of this.#nodes) node.skewMs += leadMs;
  }

  #disagreement(): string {
    const digests = (states: State[]): number =>
      new Set(states.map((state) => stateHash(state).digest)).size;
    if (digests(this.#members().map((node) => node.process!.state)) > 1)
      return "public states differ";
    const held = this.#holders().map((node) => this.#held(node)!);
    if (held.length === 0) return "";
    if (!held.some(({ access, sync }) => access === "write" && sync.copy.isReady))
      return "no ready writer";
    if (!held.every(({ sync }) => sync.copy.isReady)) return "a copy is filling";
    return digests(held.map(({ current }) => current.state)) > 1 ? "copies differ" : "";
  }

  async #recover(): Promise<void> {
    const holders = this.#holders();
    const { peer } = holders.find((node) => this.#held(node)!.current.isReady) ?? holders[0]!;
    const [manager] = this.#nodes as [SimNode];
    const { store } = this.#policy(manager)!.copies.get(peer) ?? {};
    this.#isRecovered = true;
    void this.#setRule(manager, peer, "write");
    void manager.process!.node.scopes.policies.write([
      { scope: this.#id, name: "recovery", fields: { peer, store } },
    ]);
    await this.pass(4 * lookEveryMs);
  }

  async #check(): Promise<void> {
    const holders = this.#holders();
    const isWriter = ({ node, generation }: Written): boolean =>
      holders.includes(node) &&
      this.#held(node)!.access === "write" &&
      this.#held(node)!.current.generation === generation;
    const state = holders[0] && this.#held(holders[0])!.current.state;
    for (const put of this.#puts.filter(({ key }) => !this.#doomed.has(key))) {
      const own = this.#held(put.node)!.serve(put.generation).state;
      if (!has(own, put.key)) this.model.violation(`5: ${put.node.name} has lost ${put.key}`);
      if (isWriter(put) && !has(state!, put.key)) this.model.violation(`3: lost ${put.key}`);
    }
    for (const { key } of this.#deletions.filter(isWriter)) {
      if (has(state!, key)) this.model.violation(`3: ${key} is back`);
    }
    const outsider = this.#held(this.#nodes.at(-1)!)!.sync.copy.state;
    if (has(outsider, "first") && this.#plan.access.at(-1) === "none") {
      this.model.violation("1: a node without access has an entry");
    }
    await this.#revokeWriter();
    this.#checkCareless();
  }

  /** Invariant 4: once all know, a former writer that skips its checks gets nothing in. */
  async #revokeWriter(): Promise<void> {
    const writer = this.#holders().findLast(
      (node) => node.index > 0 && this.#held(node)!.access === "write",
    );
    if (writer === undefined) return;
    void this.#setRule(this.#nodes[0]!, writer.peer, this.#plan.seed % 2 === 0 ? "none" : "read");
    const knows = (node: SimNode): boolean => this.#policy(node)!.accessOf(writer.peer) !== "write";
    await this.time.runUntil(this.time.nowMs + agreeMsMax, () => this.#members().every(knows));
    await this.#turnCareless(writer);
    await this.pass(3_000);
  }

  #checkCareless(): void {
    for (const node of this.#nodes.filter((each) => !this.#careless.has(each))) {
      const state = this.#held(node)?.sync.copy.state;
      const isRemoved = !this.#members().includes(node); // it hears of no revocation
      for (const { name } of state === undefined || isRemoved ? [] : this.#careless) {
        if (has(state!, `forged ${name}`))
          this.model.violation(`4: ${node.name} took an entry of ${name}`);
      }
    }
  }
}

function factsOf(held: HeldScope | undefined): CopyFacts | undefined {
  if (held === undefined) return undefined;
  const { items } = listRegistersOfAnySize(held.current.state, scopeNamespace, {
    prefix: "",
    limit: 100,
  });
  const values = Object.fromEntries(items.map(({ key, value }) => [key, decodeUtf8(value.bytes)]));
  return { access: held.access, values, setAside: held.setAside.length };
}

function has(state: State, key: string): boolean {
  return getRegister(state, scopeNamespace, key) !== undefined;
}

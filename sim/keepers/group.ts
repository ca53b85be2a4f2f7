/** The members of one run, the wires between them, and the checks that hold at every moment. */
import type { PeerId } from "../../src/core/ports.ts";
import { ranks, signGrant } from "../../src/trust/statement.ts";
import { untrustedTagName } from "../../src/trust/untrusted.ts";
import { nowMs, root } from "../../harness/trust.ts";
import { SimNode } from "../machine/sim-node.ts";
import type { Outcome } from "../simulation.ts";
import { SimCalls } from "../transport/sim-calls.ts";
import { foundingGrant, nodeIdentity } from "../trust.ts";
import { World } from "../world.ts";
import { KeeperLinks } from "./calls.ts";
import type { Hostility } from "./hostile.ts";
import { Member, type Role, type Surroundings } from "./member.ts";
import { Oracle } from "./oracle.ts";

export const gracePeriodMs = 3_600_000;
export const ampleBytes = 10_000_000;
export const turnMs = 12_000;
export const { signal } = new AbortController();

export abstract class Group extends World<Outcome> {
  protected readonly members: Member[] = [];
  protected readonly hostile = new Map<Member, Hostility>();
  protected readonly oracle = new Oracle(
    () => this.scope,
    (violation) => this.report(violation),
  );
  protected readonly isFolder = this.prng.chance(0.75);
  protected scope = "";
  /** The chances that a step of a call or of a keeper's disk ends in a crash, and that a message is lost. */
  protected chances = { crash: 0, loss: 0 };
  readonly #internet = { wires: this.wires, listening: new Map() };
  readonly #surroundings: Surroundings = {
    members: this.members,
    isFolder: this.isFolder,
    scope: () => this.scope,
    audits: new SimCalls((from, to) => this.#delayMs(from, to)),
    links: new KeeperLinks({
      delayMs: (from, to) =>
        this.prng.chance(this.chances.loss) ? undefined : this.#delayMs(from, to),
      onStep: (peer) => this.#onStep(this.#byPeer(peer)),
      intercept: (peer, request, answer) => {
        this.oracle.checkOpaque(request);
        return this.hostile.get(this.#byPeer(peer))?.answer(request, answer) ?? answer();
      },
    }),
    onSeal: (writer, keys) => {
      this.oracle.noteHorizon(writer.held!.current);
      this.oracle.checkRecipients(writer, this.members, keys);
    },
    onCopy: (copy) => this.oracle.watch(copy),
    onBug: ({ name }, text) => this.report(`thrown: ${name}: ${text}`),
  };

  protected get keepers(): Member[] {
    return this.members.filter(({ role }) => role === "keeper");
  }

  protected get laptops(): Member[] {
    return this.members.filter(({ role }) => role !== "keeper");
  }

  /** The first member is the owner. One that `recovers` gets its rank from the root key. */
  protected add(role: Role, recovers = false): Member {
    const index = this.members.length;
    const identity = nodeIdentity(index);
    const isOwner = index === 0 || recovers;
    const grant = signGrant(
      isOwner ? root : { identity: nodeIdentity(0), proof: foundingGrant(0) },
      {
        subject: identity.publicKey,
        rank: isOwner ? ranks.owner : ranks.member,
        tags: role === "keeper" ? { [untrustedTagName]: "yes" } : {},
        signedAtMs: nowMs,
      },
    );
    const node = new SimNode({
      index,
      identity,
      grant,
      internet: this.#internet,
      prng: this.prng.fork(`node ${index}`),
      connectionsWanted: 8,
      disk: { flushesEarly: false },
      recorder: this.model,
      version: "0.10.0",
      banned: () => this.report(`thrown: n${index} banned a node`),
      gracePeriodMs: () => gracePeriodMs,
      ...(role === "keeper" && { historyLimits: { ageMs: 7 * 86_400_000, bytes: 2 ** 20 } }),
    });
    const member = new Member(this.#surroundings, node, role, this.prng.fork(`member ${index}`));
    for (const other of this.members) {
      node.peers = [...node.peers, other.peer];
      other.node.peers = [...other.node.peers, node.peer];
      node.skewMs = other.node.skewMs;
    }
    member.disk.onStep = () => this.#onStep(member);
    member.disk.onWrite = (bytes) => this.oracle.checkOpaque(bytes);
    member.disk.onChange = () => this.#onKeeperChange(member);
    this.members.push(member);
    return member;
  }

  /** Cuts the direct links between the laptops, or restores them. */
  protected separate(laptops: readonly Member[], areApart: boolean): void {
    for (const { peer: from } of laptops) {
      for (const direction of laptops.map(({ peer }) => this.wires.direction(from, peer))) {
        if (areApart && direction.blocks === 0) this.wires.block(direction);
        if (!areApart && direction.blocks > 0) this.wires.unblock(direction);
      }
    }
  }

  /** Ends the process, and keeps its counts. */
  protected shutDown(member: Member, how: "kill" | "power cut"): void {
    const counts = member.node.process?.metrics.read() ?? {};
    for (const name of ["commits", "checkpoints", "incidents"])
      this.count(name, counts[`keepers.${name}`] ?? 0);
    for (const { place, status } of member.keepers?.exchanges() ?? []) {
      if (status.incident && !this.hostile.has(this.#byPeer(place.keeper)))
        this.report(`4: ${member.name} takes an honest keeper for ${status.incident.kind}`);
    }
    member.crash(how);
  }

  protected crash(member: Member): void {
    if (member.node.process === undefined) return;
    this.count(`crash of a ${member.role === "keeper" ? "keeper" : "laptop"}`);
    this.shutDown(member, this.prng.pick(["kill", "power cut", "power cut"] as const));
    this.time.after(this.prng.between(10, 2_000), () => member.node.start());
  }

  #onStep(member: Member): void {
    const { process } = member.node;
    if (this.prng.chance(this.chances.crash))
      this.time.after(0, () => member.node.process === process && this.crash(member));
  }

  #onKeeperChange(keeper: Member): void {
    if (this.hostile.has(keeper)) return;
    if (keeper.quotaBytes < ampleBytes) this.oracle.mayCut.add(keeper);
    this.oracle.checkLog(keeper);
    // The file with the time of its last check does not count.
    if (keeper.disk.bytes > keeper.quotaBytes + 6)
      this.report(`6: ${keeper.name} is over its quota`);
  }

  #byPeer(peer: PeerId): Member {
    return this.members.find((member) => member.peer === peer)!;
  }

  #delayMs(from: PeerId, to: PeerId): number | undefined {
    return this.wires.direction(from, to).blocks > 0 ? undefined : this.prng.between(1, 40);
  }
}

/** The laptops of one story, with a desk each, and the ways in which they meet and part. */
import { limits } from "../../src/core/limits.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import { SimNode } from "../machine/sim-node.ts";
import type { Outcome } from "../simulation.ts";
import { nodeIdentity } from "../trust.ts";
import { World } from "../world.ts";
import { Desk } from "./desk.ts";

export const hourMs = 3_600_000;
export const historyMs = 7 * 24 * hourMs;
const stepMsMax = 60_000;

export abstract class Household extends World<Outcome> {
  protected readonly user = this.prng.fork("user");
  protected abstract readonly nodes: readonly SimNode[];
  protected acknowledged = 0;
  readonly #desks = new Map<SimNode, Desk>();
  /** The laptops that are cut off from the others. */
  #away: readonly SimNode[] = [];

  /** It begins and ends with all laptops running. */
  protected abstract story(): Promise<void>;

  protected async play(): Promise<Outcome> {
    await this.meetAll();
    await this.story();
    await this.stop(this.nodes);
    const { acknowledged, happened } = this;
    return { ...this.finish(), acknowledged, happened, agreedMs: undefined };
  }

  protected newNodes(count: number, historyBytes = 2 ** 26): SimNode[] {
    const internet = { wires: this.wires, listening: new Map() };
    const violation = (what: string): void => this.report(what);
    const nodes = Array.from({ length: count }, (_, index) => {
      return new SimNode({
        index,
        identity: nodeIdentity(index),
        internet,
        prng: this.prng.fork(`laptop ${index}`),
        connectionsWanted: 20,
        disk: { flushesEarly: false },
        recorder: { nowMs: () => this.time.nowMs, wrote: () => {}, moved: () => {}, violation },
        version: "0.9.0",
        banned: () => violation(`n${index} banned a member`),
        gracePeriodMs: () => limits.gracePeriodMs,
        historyLimits: { ageMs: historyMs, bytes: historyBytes },
      });
    });
    for (const node of nodes)
      node.peers = nodes.filter((other) => other !== node).map(({ peer }) => peer);
    return nodes;
  }

  protected desk(node: SimNode): Desk {
    return this.#desks.get(node)!;
  }

  protected start(node: SimNode): void {
    node.start();
    this.#desks.set(node, new Desk(node, this.user.fork(`desk ${this.time.nowMs}`)));
  }

  protected async meetAll(): Promise<void> {
    for (const node of this.nodes) this.start(node);
    await this.untilEqual(this.nodes);
  }

  protected async stop(nodes: readonly SimNode[]): Promise<void> {
    for (const node of nodes) {
      const { clock } = node.process!;
      await this.during(node.stop());
      clock.end();
    }
  }

  /** Cuts these laptops off from the others, instead of those that were before. All keep running. */
  protected partition(away: readonly SimNode[]): void {
    const directionsOf = (side: readonly SimNode[]) =>
      this.nodes.flatMap((from) =>
        this.nodes
          .filter((to) => side.includes(from) !== side.includes(to))
          .map((to) => this.wires.direction(from.peer, to.peer)),
      );
    for (const direction of directionsOf(away)) this.wires.block(direction);
    for (const direction of directionsOf(this.#away)) this.wires.unblock(direction);
    this.#away = away;
    if (away.length > 0) this.note(away[0]!, "parted", away.map(({ name }) => name).join(" "));
    else this.note(this.nodes[0]!, "reunited");
  }

  /** The laptops that this one can reach, and itself. */
  protected sideOf(node: SimNode): SimNode[] {
    return this.nodes.filter((each) => this.#away.includes(each) === this.#away.includes(node));
  }

  /** Nothing arrives during `work`, so that looks before and after a command differ only by that command. */
  protected async undisturbed<Result>(node: SimNode, work: () => Promise<Result>): Promise<Result> {
    const inbound = node.peers.map((peer) => this.wires.direction(peer, node.peer));
    for (const direction of inbound) this.wires.block(direction);
    await this.pass(50); // What has arrived is applied by then.
    const result = await work();
    for (const direction of inbound) this.wires.unblock(direction);
    return result;
  }

  protected async untilEqual(nodes: readonly SimNode[]): Promise<void> {
    const areEqual = (): boolean =>
      new Set(nodes.map(({ process }) => stateHash(process!.state).digest)).size === 1;
    for (let waitedMs = 0; !areEqual(); waitedMs += 200) {
      if (waitedMs > stepMsMax) return this.report("unequal: connected members differ");
      await this.pass(200);
    }
  }

  protected async during<Result>(work: Promise<Result>): Promise<Result> {
    await this.runUntilDone(
      work.then(
        () => {},
        () => {},
      ),
      stepMsMax,
      "stuck: a command did not end",
    );
    return work;
  }

  protected note(node: SimNode, event: string, detail = ""): void {
    node.note(`USER ${event} ${detail}`);
    this.count(event);
  }
}

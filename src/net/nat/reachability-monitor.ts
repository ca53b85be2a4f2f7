/** Asks members what `Reachability` wants to know, and announces the relays that it chooses. */
import { toCoterieError } from "../../core/errors.ts";
import type { Clock, Log, PeerId, Random } from "../../core/ports.ts";
import { isWeb, portOf } from "../addresses.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import { netLimits } from "../limits.ts";
import type { RelayQuestion } from "./messages.ts";
import { Reachability, type ReachQuestion } from "./reachability.ts";
import type { Swarm } from "../swarm.ts";
import { timeoutSignal } from "../timeout-signal.ts";

type ReachabilityMonitorDeps = {
  readonly swarm: Swarm;
  readonly peers: ConnectedPeers;
  /** IPs of the listen addresses, including `0.0.0.0` and `::`. */
  readonly ownIps: readonly string[];
  /** The setting `network.announce`. */
  readonly announce: readonly string[];
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly stopping: AbortSignal;
  /** Called once neighbours know through which relays this node is reached now. */
  onRelays(): void;
};

/** Between looks without a change of peers. A node that others reach only has old answers to renew. */
const idleMs = { reachable: 30_000, other: 1_000 };
/** Usually enough for new addresses to reach the neighbours. */
const pushedAfterMs = 300;

export class ReachabilityMonitor {
  readonly #deps: ReachabilityMonitorDeps;
  readonly #reachability: Reachability;
  #announced: readonly PeerId[] = [];
  #wake: (() => void) | undefined;

  constructor(deps: ReachabilityMonitorDeps) {
    this.#deps = deps;
    this.#reachability = new Reachability(deps.random);
    deps.peers.onIdentified(() => this.#wake?.());
    deps.peers.onChange(() => this.#wake?.());
  }

  /** Undefined until it is known. */
  get isReachable(): boolean | undefined {
    this.#refresh();
    return this.#reachability.isReachable;
  }

  /** Whether others should advertise this node as their relay. */
  get isGoodRelay(): boolean {
    this.#refresh();
    return this.#deps.announce.length > 0 || this.#reachability.isGoodRelay;
  }

  /** The members through which others reach this node. */
  get relays(): readonly PeerId[] {
    return this.#announced;
  }

  get needsRelay(): boolean {
    return this.#announced.length === 0 && this.#reachability.isReachable === false;
  }

  /** Call this when this machine may be in another network. */
  askAgain(): void {
    this.#reachability.askAgain();
    this.#wake?.();
  }

  start(): void {
    this.#run().catch((error: unknown) => {
      const reason = toCoterieError(error).message;
      this.#deps.log.error("this node no longer checks whether others reach it", { reason });
    });
  }

  async #run(): Promise<void> {
    const { clock, stopping } = this.#deps;
    while (!stopping.aborted) {
      this.#update();
      const question = this.#reachability.next(clock.monotonicMs());
      if (question === undefined) {
        await this.#pause();
        continue;
      }
      const isYes = await this.#ask(question);
      this.#reachability.answered(question, isYes, clock.monotonicMs());
    }
  }

  #refresh(): void {
    this.#reachability.update(this.#deps.peers.sightings(), this.#deps.ownIps);
  }

  #update(): void {
    const { clock, log, swarm, onRelays } = this.#deps;
    this.#refresh();
    const { relays } = this.#reachability;
    const isSame = relays.length === this.#announced.length;
    if (isSame && relays.every((relay) => this.#announced.includes(relay))) return;
    this.#announced = relays;
    log.debug("others reach this node through relays", { relays: relays.join(" ") });
    swarm.announceRelays(relays);
    clock.after(pushedAfterMs, onRelays);
  }

  #ports(): number[] {
    const own = this.#deps.swarm.listeningAddresses();
    const announced = this.#deps.announce.filter((address) => !isWeb(address));
    return [...new Set([...announced, ...own].map(portOf))].slice(0, netLimits.dialBackPortsMax);
  }

  async #pause(): Promise<void> {
    const { clock } = this.#deps;
    await new Promise<void>((resolve) => {
      const pauseMs = this.#reachability.isReachable === true ? idleMs.reachable : idleMs.other;
      const cancel = clock.after(pauseMs, resolve);
      this.#wake = () => {
        cancel();
        resolve();
      };
    });
  }

  async #ask({ kind, peer }: ReachQuestion): Promise<boolean> {
    const { clock, log, peers, stopping, swarm } = this.#deps;
    const question: RelayQuestion = kind === "dialBack" ? { kind, ports: this.#ports() } : { kind };
    try {
      const connection = peers.directPath(peer);
      if (connection === undefined) return false;
      const signal = AbortSignal.any([stopping, timeoutSignal(netLimits.dialMs, clock)]);
      return await swarm.askRelay(connection, question, signal);
    } catch (error) {
      const reason = toCoterieError(error).message;
      log.debug("a member did not say whether others reach this node", { peer, kind, reason });
      return false;
    }
  }
}

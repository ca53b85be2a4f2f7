/** The laptops and untrusted servers of one run. A machine is *unguarded* while it treats every link as clear, as 0.8.0 does. */
import { CoterieError } from "../../src/core/errors.ts";
import type { MemberCalls } from "../../src/core/ports.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { copyDirectory } from "../../src/reconciliation/directory/copy.ts";
import { ranks, signGrant } from "../../src/trust/statement.ts";
import { withUntrustedTag } from "../../src/trust/untrusted.ts";
import { nowMs, root } from "../../harness/trust.ts";
import { SimDisk } from "../machine/sim-disk.ts";
import { type Process, SimNode } from "../machine/sim-node.ts";
import type { Outcome } from "../simulation.ts";
import { SimCalls } from "../transport/sim-calls.ts";
import { foundingGrant, network, nodeIdentity } from "../trust.ts";
import { World } from "../world.ts";
import { Oracle } from "./oracle.ts";

export const gracePeriodMs = 3_600_000;
export const { signal } = new AbortController();

export abstract class Machines extends World<Outcome> {
  protected readonly oracle = new Oracle((violation) => this.report(violation));
  protected readonly laptops: SimNode[] = [];
  protected readonly servers: SimNode[] = [];
  protected readonly unguarded = new Set<SimNode>();
  readonly #internet = { wires: this.wires, listening: new Map() };
  readonly #audits = new SimCalls(() => this.prng.between(1, 40));

  /** Laptops are owners, so that one can recover the network. */
  protected add(role: "laptop" | "server"): SimNode {
    const all = [...this.laptops, ...this.servers];
    const [index, isServer] = [all.length, role === "server"];
    const identity = nodeIdentity(index);
    const terms = { subject: identity.publicKey, signedAtMs: nowMs };
    const owner = { identity: nodeIdentity(0), proof: foundingGrant(0) };
    const violation = (what: string): void => this.report(what);
    const node: SimNode = new SimNode({
      index,
      identity,
      grant: isServer
        ? signGrant(owner, { ...terms, rank: ranks.member, tags: withUntrustedTag({}) })
        : signGrant(root, { ...terms, rank: ranks.owner }),
      internet: this.#internet,
      prng: this.prng.fork(`node ${index}`),
      connectionsWanted: 20,
      disk: { flushesEarly: false },
      recorder: { nowMs: () => this.time.nowMs, wrote: () => {}, moved: () => {}, violation },
      version: "0.9.0",
      banned: () => violation(`n${index} banned a member`),
      gracePeriodMs: () => gracePeriodMs,
      isUnguarded: () => this.unguarded.has(node),
    });
    node.onStart = (process) => this.#onStart(node, process);
    node.peers = all.map(({ peer }) => peer);
    for (const other of all) other.peers = [...other.peers, node.peer];
    (isServer ? this.servers : this.laptops).push(node);
    return node;
  }

  #onStart(node: SimNode, { clock, net, node: { durability, publicData } }: Process): void {
    durability.start({ ...this.#audits.of(node.peer, clock), dataSets: () => [publicData] });
    if (this.unguarded.has(node) || this.servers.includes(node)) return;
    net.onSend = (peer, bytes) => {
      const server = this.servers.find((each) => each.peer === peer);
      if (server !== undefined) this.oracle.onSent(node, server, bytes);
    };
  }

  /** Resolves with false if it fails, as when either side stops meanwhile. */
  protected async handOver({ process: server, peer }: SimNode, laptop: SimNode): Promise<boolean> {
    const { clock, node } = laptop.process!;
    const call: MemberCalls["call"] = async (_peer, request) => {
      await clock.sleep(this.prng.between(1, 400));
      if (server!.clock.hasEnded) throw new CoterieError("UNREACHABLE", "the server is down");
      return server!.node.sync.handover.answer(request);
    };
    const calls = { call } as MemberCalls;
    try {
      const offer = await node.sync.handover.ask(calls, peer, signal);
      if (offer.entries > 0) await node.sync.handover.take(calls, peer, offer, signal);
      return offer.entries > 0;
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
      return false;
    }
  }

  /** As a start of the daemon does, once the leftovers are released. */
  protected erase(server: SimNode): void {
    const { identity, process } = server;
    const disk = new SimDisk("erased", this.prng.fork(`erased ${this.time.nowMs}`), {
      flushesEarly: false,
    });
    const store = disk.open(process!.clock);
    const state = new StateWithHistory({
      store,
      identity,
      network,
      random: this.prng,
      origin: "erased",
    });
    copyDirectory(process!, { store, state }, server.peer);
    server.crash("kill");
    server.disk.replaceRows(disk.rows());
  }

  protected async stop(node: SimNode): Promise<void> {
    const { process } = node;
    if (process === undefined) return;
    await this.runUntilDone(node.stop(), 60_000, "stuck: a node does not stop");
    process.clock.end();
  }
}

/**
 * A peer of the benchmarks: store, state, network and driver as in a daemon, without its control socket, in a process of its
 * own that is told what to do over IPC. Times are of `Date`'s clock with a fraction, which processes of one machine share.
 */
import { join } from "node:path";
import { encodeUtf8 } from "../../../src/core/codec.ts";
import { fromHex } from "../../../src/core/hex.ts";
import { identityFromSeed, sha256 } from "../../../src/core/identity.ts";
import type { NetworkKeys } from "../../../src/core/ports.ts";
import { StateWithHistory } from "../../../src/history/state-with-history.ts";
import { openStore } from "../../../src/host/store/store.ts";
import { createMetrics } from "../../../src/host/observability/metrics.ts";
import { type RunningNet, startNet } from "../../../src/net/network.ts";
import { systemClock, systemRandom } from "../../../src/host/system.ts";
import { Node } from "../../../src/node.ts";
import type { Entry } from "../../../src/state/format/entry.ts";
import { registerEntry } from "../../../src/crdt/register.ts";
import { answerCalls } from "./calls.ts";
import { type Accumulator, rangeFingerprint } from "../../../src/state/storage/fingerprints.ts";
import { shardOf } from "../../../src/state/storage/shards.ts";
import { startBound, endBound } from "../../../src/state/storage/tables.ts";
import { silentLog } from "../../../harness/silent-log.ts";
import { memoryScopeStores } from "../../../harness/memory-store.ts";

export type PeerSettings = {
  readonly name: string;
  readonly folder: string;
  /** 32 bytes in hexadecimal; peers with the same one are one network. */
  readonly secret: string;
};

const namespace = "default";

function now(): number {
  return performance.timeOrigin + performance.now();
}

/** Keys of 16 bytes and values of 64 that no one can guess or compress. */
function entryOf(prefix: string, number: number): Entry {
  const key = `${prefix}${String(number).padStart(16 - prefix.length, "0")}`;
  const half = sha256(encodeUtf8(key));
  const bytes = new Uint8Array(64);
  bytes.set(half);
  bytes.set(sha256(half), 32);
  return registerEntry(key, { kind: "bytes", bytes });
}

function entriesOf(prefix: string, from: number, count: number): Entry[] {
  return Array.from({ length: count }, (_, index) => entryOf(prefix, from + index));
}

export class Peer {
  readonly #settings: PeerSettings;
  readonly #state: StateWithHistory;
  readonly #store: ReturnType<typeof openStore>;
  #net: RunningNet | undefined;
  #node: Node | undefined;

  constructor(settings: PeerSettings) {
    this.#settings = settings;
    this.#store = openStore(join(settings.folder, "store"));
    this.#state = new StateWithHistory({
      store: this.#store,
      identity: identityFromSeed(sha256(encodeUtf8(settings.name))),
      network: this.#keys.id,
      random: systemRandom,
      origin: settings.folder,
    });
  }

  get #keys(): NetworkKeys {
    const secret = fromHex(this.#settings.secret);
    return { id: sha256(secret), name: "bench", secret, epoch: 1 };
  }

  async start(): Promise<string> {
    const identity = identityFromSeed(sha256(encodeUtf8(this.#settings.name)));
    const metrics = createMetrics();
    const net = await startNet({
      identity,
      network: this.#keys,
      listen: ["/ip4/127.0.0.1/tcp/0"],
      rendezvousPort: false,
      bootstrap: [],
      mdns: false,
      connectionsWanted: 0,
      connectionsMax: 100,
      addressBookFile: join(this.#settings.folder, "addresses.json"),
      faults: true,
      clock: systemClock,
      random: systemRandom,
      log: silentLog,
      metrics,
    });
    this.#net = net;
    this.#node = new Node({
      scopeStores: memoryScopeStores(),
      clock: systemClock,
      random: systemRandom,
      log: silentLog,
      metrics,
      store: this.#store,
      net,
      pubsub: net.pubsub,
      state: this.#state,
      identity,
      network: this.#keys.id,
    });
    this.#node.start();
    return net.addresses()[0]!;
  }

  /** Resolves with the time at which dialling began, once the connection is up. */
  async connect(address: string): Promise<number> {
    const startedAt = now();
    await this.#net!.dial([address], new AbortController().signal);
    return startedAt;
  }

  /** Cuts off exactly these peers, named by their addresses; nobody heals. */
  async cut(addresses: readonly string[]): Promise<void> {
    await this.#net!.setBlocked(addresses.map((address) => address.split("/p2p/")[1]!));
  }

  connections(): number {
    return this.#net!.connected().length;
  }

  /** Puts entries into the state directly, before there is a network to tell. */
  async fill(prefix: string, count: number, batch: number): Promise<number> {
    const startedAt = now();
    for (let at = 0; at < count; at += 16 * batch) {
      const batches = [];
      for (let from = at; from < Math.min(count, at + 16 * batch); from += batch) {
        const entries = entriesOf(prefix, from, Math.min(batch, count - from));
        batches.push({ namespace, entries });
      }
      this.#state.author.write(batches, systemClock.wallMs());
    }
    await this.#store.flushed();
    return now() - startedAt;
  }

  /** Resolves with the time at which this many entries are here. */
  reached(count: number): Promise<number> {
    return new Promise((resolve) => {
      let stop = (): void => undefined;
      const check = (): void => {
        if (this.#fingerprint().count < count) return;
        const at = now();
        stop();
        resolve(at);
      };
      stop = this.#node!.onChange(check);
      check();
    });
  }

  #fingerprint(): Accumulator {
    return rangeFingerprint(this.#store, shardOf(namespace), startBound, endBound);
  }

  digest(): { count: number; sum: string } {
    const summary = this.#fingerprint();
    return { count: summary.count, sum: summary.bytes().toHex() };
  }

  /** Run before a measurement, so that no collection of earlier garbage falls into it. */
  collectGarbage(): void {
    globalThis.gc?.();
  }

  usage(): { cpuMs: number; syncBytes: number } {
    const { user, system } = process.cpuUsage();
    const sync = this.#node?.sync.status();
    return {
      cpuMs: (user + system) / 1000,
      syncBytes: sync === undefined ? 0 : sync.bytesIn + sync.bytesOut,
    };
  }

  async stop(): Promise<void> {
    this.#node?.stop();
    await this.#net?.stop();
    await this.#store.close();
  }
}

answerCalls(new Peer(JSON.parse(process.argv[2] ?? "{}") as PeerSettings));

/** A member that starts, stops, crashes and fills its disk, in virtual time. It has the features that offer streams, without a socket. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { VirtualTime } from "../../../sim/engine/virtual-clock.ts";
import { eventParser } from "../../../src/api/client/events.ts";
import type { Reply } from "../../../src/api/route.ts";
import { encodeUtf8 } from "../../../src/core/codec.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import type { Identity } from "../../../src/core/identity.ts";
import type { Store } from "../../../src/core/ports.ts";
import { startFeatures } from "../../../src/daemon/start-features.ts";
import { feature as admin } from "../../../src/features/status/admin/index.ts";
import { feature as documents } from "../../../src/features/data/documents/index.ts";
import { feature as events } from "../../../src/features/network/events/index.ts";
import type { Feature, FeatureContext } from "../../../src/features/framework/feature.ts";
import { feature as kv } from "../../../src/features/data/kv/index.ts";
import { feature as logs } from "../../../src/features/data/logs/index.ts";
import { feature as members } from "../../../src/features/network/members/index.ts";
import { dataDirPaths } from "../../../src/host/data-dir/data-dir.ts";
import type { Statement } from "../../../src/trust/statement.ts";
import { createFeatureContext, type TestContext } from "../../support/feature-context.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { TestNet } from "../../support/test-net.ts";
import { testWriter } from "../../../harness/state.ts";

/** A disk that is `low` takes only the writes that may use the store's headroom. */
export type Disk = "free" | "low" | "full";

type Input = {
  readonly ns?: string;
  readonly key?: string;
  readonly topic?: string;
  readonly query?: object;
  readonly json?: unknown;
  readonly signal?: AbortSignal;
};

type Daemon = {
  readonly context: TestContext;
  readonly features: Awaited<ReturnType<typeof startFeatures>>;
  readonly ended: AbortController;
};

const epochMs = Date.now();

export class Machine {
  readonly name: string;
  readonly identity: Identity;
  disk: Disk = "free";
  labels: Record<string, string> = {};
  daemon: Daemon | undefined;
  /** Further features of its daemon. */
  features: readonly Feature[] = [];
  onStart = (): void => undefined;
  readonly #time: VirtualTime;
  readonly #store = memoryStore();
  readonly #folder = mkdtempSync(join(tmpdir(), "coterie-streams-"));
  #starts = 0;

  constructor(name: string, time: VirtualTime) {
    this.name = name;
    this.identity = testWriter(name).identity;
    this.#time = time;
  }

  async start(statements: readonly Statement[]): Promise<void> {
    const [time, { identity }] = [this.#time, this];
    const wallMs = () => epochMs + Math.floor(time.nowMs);
    const net = new TestNet(identity.peer, { time, delayMs: 1, wallMs });
    const ended = new AbortController();
    const context = await createFeatureContext({
      identity,
      statements,
      testNet: net,
      clock: net.clock,
      random: seededRandom(identity.publicKey[0]! + 256 * this.#starts++),
      store: this.#storeUntil(ended.signal),
      paths: dataDirPaths(this.#folder),
      name: this.name,
      labels: this.labels,
    });
    const all = [members, kv, logs, documents, events, admin, ...this.features];
    this.daemon = { context, features: await startFeatures(all, context), ended };
    this.onStart();
  }

  /** After a crash, nothing that the daemon still does reaches its store or its peers. */
  async end(how: "stop" | "crash"): Promise<void> {
    const { context, features, ended } = this.daemon!;
    if (how === "stop") {
      await features.stop();
      await context.membership.goOffline();
    }
    this.daemon = undefined;
    ended.abort(new CoterieError("SHUTTING_DOWN", "the daemon has ended"));
    TestNet.prototype.stop.call(context.net);
    if (how === "crash") await features.stop();
    context.stop();
  }

  /** The context that the daemon's features have. */
  get withFeatures(): FeatureContext {
    const { context, features } = this.daemon!;
    return { ...context, daemon: { ...context.daemon, features: () => features.running } };
  }

  async discard(): Promise<void> {
    if (this.daemon !== undefined) await this.end("crash");
    rmSync(this.#folder, { recursive: true });
  }

  /** Calls the routes' handlers. So no socket buffer hides that a reader has stalled. */
  readonly client = {
    request: async (name: string, input: Input = {}): Promise<any> =>
      JSON.parse(((await this.#handle(name, input)) as Reply & { kind: "json" }).text),
    stream: (name: string, input: Input = {}) => this.#stream(name, input),
  };

  async *#stream(name: string, input: Input): AsyncGenerator<any> {
    const ended = this.daemon?.ended.signal;
    const reply = (await this.#handle(name, input)) as Reply & { kind: "stream" };
    const parse = eventParser(JSON.parse);
    for await (const chunk of reply.chunks) {
      for (const item of parse(encodeUtf8(chunk as string))) {
        yield item;
        ended!.throwIfAborted();
      }
    }
  }

  async #handle(name: string, { query = {}, json, signal, ...params }: Input): Promise<Reply> {
    if (this.daemon === undefined) throw new CoterieError("NOT_RUNNING", "the daemon is down");
    const { features, ended } = this.daemon;
    return features.routes
      .find((route) => route.name === name)!
      .handle({
        params,
        query,
        body: { value: json },
        headers: {},
        signal: AbortSignal.any([ended.signal, ...(signal ? [signal] : [])]),
      });
  }

  #storeUntil(ended: AbortSignal): Store {
    const store = this.#store;
    return {
      get: (key) => store.get(key),
      range: (options) => store.range(options),
      flushed: () => store.flushed(),
      sizeBytes: () => store.sizeBytes(),
      close: async () => undefined,
      transaction: (work, options) => {
        const hasRoom = this.disk === "free" || (this.disk === "low" && options?.leavesBytes);
        if (!hasRoom || ended.aborted) throw new CoterieError("STORE_FULL", "no space is left");
        return store.transaction(work);
      },
    };
  }
}

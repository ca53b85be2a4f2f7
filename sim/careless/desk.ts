/** What the user of a running laptop can do. Reads, imports and undos go through the daemon's own routes. */
import type { Reply, Route } from "../../src/api/route.ts";
import { encodeUtf8 } from "../../src/core/codec.ts";
import { ifFound } from "../../src/core/if-found.ts";
import type { Value } from "../../src/core/value.ts";
import { counterAdd, counterDelete } from "../../src/crdt/counter.ts";
import { logAppend, logDelete } from "../../src/crdt/log.ts";
import { multiValueWrite } from "../../src/crdt/multi-value.ts";
import { recordChange, recordDelete } from "../../src/crdt/record.ts";
import { registerEntry } from "../../src/crdt/register.ts";
import { setAdd, setRemove } from "../../src/crdt/set.ts";
import { Documents } from "../../src/features/data/documents/documents.ts";
import type { DocRequest } from "../../src/features/data/documents/worker-client.ts";
import { perform } from "../../src/features/data/documents/worker.ts";
import { feature as erasures } from "../../src/features/data/erasures/index.ts";
import { feature as exportAndImport } from "../../src/features/data/export/index.ts";
import type { FeatureContext, RunningFeature } from "../../src/features/framework/feature.ts";
import { pruneHistories } from "../../src/features/data/kv/history/history-pruner.ts";
import { historyRoutes } from "../../src/features/data/kv/history/history-routes.ts";
import { feature as logs } from "../../src/features/data/logs/index.ts";
import type { ReportedNotice } from "../../src/features/safety/notices/notices.ts";
import type { WorkerThread } from "../../src/host/process/worker-thread.ts";
import type { Write } from "../../src/state/write.ts";
import type { Prng } from "../engine/prng.ts";
import type { SimNode } from "../machine/sim-node.ts";
import { amountOf, type Key, type Shown, shownIn, type Token } from "./tokens.ts";

const ns = "default";
const signal = new AbortController().signal;
const text = (value: string): Value => ({ kind: "text", bytes: encodeUtf8(value) });

type Request = { readonly key?: string; readonly query?: object; readonly body?: unknown };

export class Desk {
  readonly #context: FeatureContext;
  readonly #documents: Documents;
  readonly #routes: readonly Route[];
  #notices: () => Promise<ReportedNotice[]> = async () => [];

  constructor({ process, identity, log }: SimNode, random: Prng) {
    const features = new Map<string, RunningFeature>();
    const config = () => ({ node: { name: "laptop" } });
    const host = { identity, log, random, config, network: { name: "home" } };
    const daemon = { features: () => features };
    const context = {
      ...process,
      ...host,
      members: process!.node.members,
      daemon,
    } as unknown as FeatureContext;
    const copies = new Map();
    const thread = { generation: 0, ask: async (request: DocRequest) => perform(copies, request) };
    this.#context = context;
    this.#documents = new Documents({ ...context, thread: thread as unknown as WorkerThread });
    features.set("documents", { api: this.#documents });
    features.set("notices", {
      api: {
        include: (list: () => AsyncIterable<ReportedNotice>) =>
          (this.#notices = () => Array.fromAsync(list())),
      },
    });
    for (const feature of [logs, exportAndImport, erasures])
      features.set(feature.name, feature.start(context) as RunningFeature);
    this.#routes = [...features.values()]
      .flatMap(({ routes = [] }) => routes)
      .concat(historyRoutes(context));
    pruneHistories(context);
  }

  async store(token: Token): Promise<unknown> {
    const { state } = this.#context;
    const { key, name, field } = token;
    const { name: at } = key;
    if (key.type === "doc")
      return this.#documents.edit(ns, at, { splices: [{ at: 0, remove: 0, insert: `${name}\n` }] });
    return this.#write(
      {
        register: () => registerEntry(at, text(name)),
        multi: () => multiValueWrite(state, ns, at, text(name)),
        record: () => recordChange(state, ns, at, [{ name: field, value: text(name) }]),
        counter: () => counterAdd(at, amountOf(token)),
        set: () => setAdd(state, ns, at, name),
        log: () => logAppend(at, text(name)),
      }[key.type](),
    );
  }

  /** `part` is the element to remove from a set, or the field to remove from a record instead of all of it. */
  async erase({ type, name: at }: Key, part: string | undefined): Promise<unknown> {
    const { state } = this.#context;
    if (type === "doc") return this.#documents.delete(ns, at);
    return this.#write(
      {
        register: () => registerEntry(at, undefined),
        multi: () => multiValueWrite(state, ns, at, undefined),
        record: () =>
          part ? recordChange(state, ns, at, [{ name: part, value: undefined }]) : recordDelete(at),
        counter: () => counterDelete(at),
        set: () => setRemove(state, ns, at, part ?? "none"),
        log: () => logDelete(at),
      }[type](),
    );
  }

  exportAll(): Promise<string> {
    return this.#ask("GET /v1/export", { query: { namespaces: ns } });
  }

  async look(): Promise<Shown> {
    return shownIn(await this.exportAll());
  }

  async importAll(file: string, prefix: string): Promise<void> {
    const body = ReadableStream.from([encodeUtf8(file)]);
    const reports = await this.#ask("POST /v1/import", { query: { prefix }, body });
    const report = JSON.parse(reports.trim().split("\n").at(-1)!);
    if (report.failed > 0 || report.fileError) throw new Error(`an import failed: ${reports}`);
  }

  /** The stamps that `history` lists. */
  async history({ type, name: key }: Key): Promise<string[]> {
    const answer = await ifFound(
      type === "register"
        ? this.#ask("GET /v1/history/{ns}/{key}", { key })
        : this.#ask("GET /v1/erasures/{ns}", { query: { type, key } }),
    );
    const { versions, items = versions ?? [] } = JSON.parse(answer ?? "{}");
    return items.map(({ stamp }: { stamp: string }) => stamp);
  }

  /** A deletion that the history listed may have been collected since. */
  undo({ type, name: key }: Key, to: string): Promise<unknown> {
    return ifFound(
      type === "register"
        ? this.#ask("POST /v1/undo/{ns}/{key}", { key, query: { to } })
        : this.#ask("POST /v1/erasures/{ns}/undo", { query: { type, key, to } }),
    );
  }

  /** The undo commands that the notices name. */
  async hints(): Promise<{ readonly key: string; readonly to: string }[]> {
    return (await this.#notices()).flatMap(({ message }) => {
      const [, to, key] = /coterie \w+ undo (?:--multi )?--to (\w+) (\S+)$/.exec(message) ?? [];
      return key && to ? { key, to } : [];
    });
  }

  async dismiss(key: Key): Promise<void> {
    for (const notice of await this.#notices())
      if (notice.name === key.name) await notice.dismiss();
  }

  #write(write: Write): Promise<unknown> {
    return this.#context.node.write(ns, [write]);
  }

  async #ask(name: string, { key = "", query = {}, body }: Request): Promise<string> {
    const route = this.#routes.find((each) => each.name === name)!;
    const reply: Reply = await route.handle({
      params: { ns, key },
      query,
      body,
      headers: {},
      signal,
    });
    if (reply.kind === "json") return reply.text;
    return (await Array.fromAsync((reply as Extract<Reply, { kind: "stream" }>).chunks)).join("");
  }
}

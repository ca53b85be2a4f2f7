/** What the user of a running laptop can do. Reads, imports and undos go through the daemon's own routes. */
import type { Reply, Route } from "../../src/api/route.ts";
import { decodeUtf8, encodeUtf8 } from "../../src/core/codec.ts";
import { CoterieError } from "../../src/core/errors.ts";
import { ifFound } from "../../src/core/if-found.ts";
import type { Value } from "../../src/core/value.ts";
import { sharedCounterAdd, counterDelete } from "../../src/crdt/counter.ts";
import { logAppend, logDelete } from "../../src/crdt/log.ts";
import { getMultiValue, multiValueWrite } from "../../src/crdt/multi-value.ts";
import { getRecord, recordChange, recordDelete } from "../../src/crdt/record.ts";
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
import type { Dismissible } from "../../src/features/safety/notices/notices.ts";
import type { WorkerThread } from "../../src/host/process/worker-thread.ts";
import { timestampText } from "../../src/state/hybrid-clock.ts";
import type { Write } from "../../src/state/write.ts";
import type { Prng } from "../engine/prng.ts";
import type { SimNode } from "../machine/sim-node.ts";
import { amountOfText, countsIn, type Listed, type Look, type Part } from "./looks.ts";
import { amountOf, type Key, type Shown, shownIn, type Token } from "./tokens.ts";

const ns = "default";
const signal = new AbortController().signal;
const text = (value: string): Value => ({ kind: "text", bytes: encodeUtf8(value) });

type Request = { readonly key?: string; readonly query?: object; readonly body?: unknown };
type LogItem = { readonly value: string; readonly author: string; readonly writtenAt: number };

export type UndoOptions = { readonly to?: string | undefined; readonly replace?: boolean };
/** `action` is the route's, or `refused` for `CONFLICT`, or `missing` for `NOT_FOUND`. */
export type Answer = { readonly action: string; readonly hint?: string | undefined };

/** `field` is for a record, `amount` for a counter, and `at` is an offset in a document. */
type Where = { readonly field?: string; readonly amount?: bigint; readonly at?: number };

export class Desk {
  readonly #context: FeatureContext;
  readonly #documents: Documents;
  readonly #routes: readonly Route[];
  #notices: () => Promise<Dismissible[]> = async () => [];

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
        include: (list: () => AsyncIterable<Dismissible>) =>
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

  store(token: Token): Promise<unknown> {
    return this.put(token.key, token.name, { field: token.field, amount: amountOf(token) });
  }

  /** In a document, the value becomes a line. */
  async put({ type, name }: Key, value: string, where: Where = {}): Promise<unknown> {
    const { state } = this.#context;
    const { field = "f0", amount, at = 0 } = where;
    if (type === "doc")
      return this.#documents.edit(ns, name, { splices: [{ at, remove: 0, insert: `${value}\n` }] });
    return this.#write(
      {
        register: () => registerEntry(name, text(value)),
        multi: () => multiValueWrite(state, ns, name, text(value)),
        record: () => recordChange(state, ns, name, [{ name: field, value: text(value) }]),
        counter: () => sharedCounterAdd(name, amount ?? amountOfText(value)),
        set: () => setAdd(state, ns, name, value),
        log: () => logAppend(name, text(value)),
      }[type](),
    );
  }

  /** Removes the line that begins at an offset of a document. */
  cut({ name }: Key, line: string, at: number): Promise<unknown> {
    return this.#documents.edit(ns, name, {
      splices: [{ at, remove: line.length + 1, insert: "" }],
    });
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

  async lookAt(key: Key): Promise<Look> {
    const history = await this.history(key);
    return { parts: await this.#partsOf(key, history), history };
  }

  async #partsOf({ type, name: key }: Key, [latest]: readonly Listed[]): Promise<Part[]> {
    const { state } = this.#context;
    const partOf = (place: string, { value, stamp }: { value: Value; stamp: bigint }): Part => ({
      text: decodeUtf8(value.bytes),
      place,
      stamp: timestampText(stamp),
    });
    if (type === "register")
      return latest?.value ? [{ text: latest.value, place: "", stamp: latest.stamp }] : [];
    if (type === "multi")
      return getMultiValue(state, ns, key)?.values.map((each) => partOf("", each)) ?? [];
    if (type === "record")
      return getRecord(state, ns, key)?.fields.map((each) => partOf(each.name, each)) ?? [];
    if (type === "log") return this.#itemsOf(key);
    const file = await this.#ask("GET /v1/export", { query: { namespaces: ns, prefix: key } });
    const items = file
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line))
      .filter((item) => item.key === key);
    if (type === "set") return items.map(({ element }) => ({ text: element, place: element }));
    const texts: string[] = items.flatMap((item) =>
      type === "doc" ? (item.text.match(/.*\n|.+/g) ?? []) : countsIn(BigInt(item.value)),
    );
    return texts.map((each) => ({ text: each.replace(/\n$/, ""), place: "" }));
  }

  async #itemsOf(key: string, before?: string): Promise<Part[]> {
    const answer = await ifFound(this.#ask("GET /v1/log/{ns}/{key}", { key, query: { before } }));
    const page: { items?: LogItem[]; before?: string | null } = JSON.parse(answer ?? "{}");
    const parts = (page.items ?? []).map(({ value, author, writtenAt }) => {
      return { text: value, place: "", author, writtenAt };
    });
    return page.before ? [...(await this.#itemsOf(key, page.before)), ...parts] : parts;
  }

  /** What `history` lists, the latest first. */
  async history({ type, name: key }: Key): Promise<Listed[]> {
    const answer = await ifFound(
      type === "register"
        ? this.#ask("GET /v1/history/{ns}/{key}", { key })
        : this.#ask("GET /v1/erasures/{ns}", { query: { type, key } }),
    );
    const { versions, items = versions ?? [] } = JSON.parse(answer ?? "{}");
    return items;
  }

  async undo({ type, name: key }: Key, { to, replace }: UndoOptions = {}): Promise<Answer> {
    const query = { ...(to && { to }), ...(replace && { replace }) };
    try {
      const answer = JSON.parse(
        await (type === "register"
          ? this.#ask("POST /v1/undo/{ns}/{key}", { key, query })
          : this.#ask("POST /v1/erasures/{ns}/undo", { query: { type, key, ...query } })),
      );
      const { action, left } = answer.items?.[0] ?? answer;
      // The command then exits with 5, and names the flag.
      return left === undefined ? { action } : { action: "partly", hint: `${left}; --replace` };
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
      if (error.code === "CONFLICT") return { action: "refused", hint: error.hint };
      if (error.code === "NOT_FOUND") return { action: "missing", hint: error.hint };
      throw error;
    }
  }

  /** Undoes, and answers a refusal with the flag that its hint names. */
  async insist(key: Key, to?: string): Promise<Answer> {
    const answer = await this.undo(key, { to });
    return answer.hint?.includes("--replace") ? this.undo(key, { to, replace: true }) : answer;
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
      if (notice.dismissal?.name === key.name) await notice.dismissal.end();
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

/**
 * `npm run bench -- old-documents [--years N] [--documents N]`: what documents cost after 30 members have each edited one in five runs a
 * day. Every run has a writer id of its own, and replaces a sentence of 40 letters. The store and the worker thread are real.
 */
import { monitorEventLoopDelay } from "node:perf_hooks";
import { parseFlags } from "../../scripts/flags.ts";
import { BinaryWriter, concatBytes } from "../../src/core/codec.ts";
import { median } from "../../src/core/percentile.ts";
import { docClientId, encodeDocUpdate, type YjsId } from "../../src/crdt/text.ts";
import { Documents } from "../../src/features/data/documents/documents.ts";
import { createDocWorker } from "../../src/features/data/documents/worker-client.ts";
import { createLog } from "../../src/host/observability/log.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { openStore } from "../../src/host/store/store.ts";
import { systemClock as clock, systemRandom as random } from "../../src/host/system.ts";
import { mergeClasses } from "../../src/state/format/entry.ts";
import { signatureBytes, zeroHash } from "../../src/state/format/header.ts";
import { timestampAt } from "../../src/state/hybrid-clock.ts";
import { bytesPerEntry } from "../../src/state/storage/usage.ts";
import { signBatch } from "../../src/state/storage/writer.ts";
import type { Write } from "../../src/state/write.ts";
import { network, openState, testWriter } from "../../harness/state.ts";
import { type Measurement, report, rounded, withTemporaryFolder } from "../support/measurement.ts";
import type { KeyRef } from "../../src/state/storage/tables.ts";

const { values } = parseFlags({
  options: {
    years: { type: "string", default: "1" },
    documents: { type: "string", default: "1" },
    json: { type: "boolean", default: false },
  },
});
const ns = "default";
const runsPerDay = 30 * 5;
const runs = Math.round(Number(values.years) * 365 * runsPerDay);
const runMs = 86_400_000 / runsPerDay;
const sentence = "x".repeat(40);
const sentencesPerDocument = 200;
const keystrokes = 300;

/** Nothing verifies these signatures, and making them would take most of the time. */
const members = Array.from({ length: 30 }, (_, index) => {
  const { publicKey } = testWriter(`member ${index}`).identity;
  return { ...testWriter("any").identity, publicKey, sign: () => new Uint8Array(signatureBytes) };
});
/** The client ids of each document's sentences. */
const sentences = new Map<string, number[]>();

/** Appends a sentence, or types one in the middle of another and deletes that. */
function editOf(key: string, client: number): Uint8Array {
  const clients = sentences.get(key) ?? [];
  sentences.set(key, clients);
  const isFull = clients.length === sentencesPerDocument;
  const index = isFull ? client % 199 : clients.length;
  const old = isFull ? clients[index] : clients.at(-1);
  const idAt = (at: number): YjsId | undefined => (old ? { client: old, clock: at } : undefined);
  const { length } = sentence;
  const origin = idAt(isFull ? length / 2 - 1 : length - 1);
  const rightOrigin = isFull ? idAt(length / 2) : undefined;
  const deletes = new Map(isFull ? [[old!, [{ clock: 0, length }]]] : []);
  clients[index] = client;
  const structs = [{ clock: 0, length, origin, rightOrigin, text: sentence }];
  return encodeDocUpdate({ structs, deletes }, client);
}

function batchOf(run: number, key: string, wallMs: number): ReturnType<typeof signBatch> {
  const identity = members[run % members.length]!;
  const nonce = new BinaryWriter().u64(BigInt(run)).finish();
  const body = editOf(key, docClientId(concatBytes(identity.publicKey, nonce), key));
  const entry = { class: mergeClasses.appendOnly, type: "doc", key, body };
  const chain = { seq: 0n, hash: zeroHash };
  return signBatch(chain, { identity, network, nonce }, ns, [entry], timestampAt(wallMs));
}

/** Returns how long the work took, and its longest hold on the event loop. */
async function timed(work: () => Promise<unknown>): Promise<{ ms: number; blockedMs: number }> {
  const delays = monitorEventLoopDelay();
  delays.enable();
  await clock.sleep(20);
  const startedAt = performance.now();
  await work();
  const ms = rounded(performance.now() - startedAt);
  await clock.sleep(20);
  delays.disable();
  return { ms, blockedMs: rounded(delays.max / 1e6) };
}

/** An editor types, and gets each keystroke back from its stream. `before` runs before each. */
async function keystrokeMs(documents: Documents, key: string, before = () => {}): Promise<number> {
  const stream = documents.follow(ns, key, undefined, new AbortController().signal);
  const { client } = (await stream.next()).value!;
  const times: number[] = [];
  let origin = { client: sentences.get(key)![199]!, clock: sentence.length - 1 };
  for (let at = 0, totalMs = 0; at < keystrokes && totalMs < 20_000; at++) {
    const structs = [{ clock: at, length: 1, origin, rightOrigin: undefined, text: "k" }];
    const update = encodeDocUpdate({ structs, deletes: new Map() }, client);
    before();
    const startedAt = performance.now();
    await documents.edit(ns, key, { update });
    await stream.next();
    times.push(performance.now() - startedAt);
    totalMs += times.at(-1)!;
    origin = { client, clock: at };
  }
  await stream.return();
  return median(times);
}

async function* measure(folder: string): AsyncGenerator<Measurement> {
  await using stack = new AsyncDisposableStack();
  stack.use(setInterval(() => {}, 60_000)); // the clock's timers do not keep a process alive
  const store = openStore(folder);
  stack.defer(() => store.close());
  const state = openState(store, { random });
  const startMs = clock.wallMs() - (runs + 1) * runMs;
  for (let from = 0; from < runs; from += 500) {
    const batches = Array.from({ length: Math.min(500, runs - from) }, (_, index) => {
      const run = from + index;
      return batchOf(run, `doc ${run % Number(values.documents)}`, startMs + run * runMs);
    });
    state.apply(batches);
    await store.flushed();
    await store.congestion?.();
  }
  const young = Array.from({ length: sentencesPerDocument }, (_, run) => {
    return batchOf(run, "young", startMs + run);
  });
  state.apply(young);

  // The keystrokes do not wait for the disk, whose time does not depend on the document.
  const write = async (namespace: string, entries: readonly Write[]): Promise<bigint> =>
    state.author.write([{ namespace, entries }], clock.wallMs())[0]!.stamp;
  const node = {
    write,
    onChange: (listener: (keys: readonly KeyRef[]) => void) => onChange(listener),
  };
  const onChange = (listener: (keys: readonly KeyRef[]) => void): (() => void) => {
    state.commits.listen({
      changed: listener,
      forked() {},
      writerRetired() {},
      forksDetected() {},
    });
    return () => {};
  };
  const { log } = createLog({ clock, level: "warn", format: "text", write: console.error });
  const host = { clock, random, log, metrics: createMetrics(), thread: createDocWorker() };
  const documents = new Documents({ ...host, state, node });
  stack.defer(() => documents.stop());

  const key = "doc 0";
  const youngMs = await keystrokeMs(documents, "young");
  const rssBefore = process.memoryUsage.rss();
  const opening = await timed(() => documents.get(ns, key));
  const rssMiB = rounded((process.memoryUsage.rss() - rssBefore) / 2 ** 20);
  const entries = Math.ceil(runs / Number(values.documents));
  const quotaBytes = state.quota.usage().values / (runs + young.length);
  yield {
    what: "opening, for each 1,000 runs",
    wanted: 300,
    value: rounded((1_000 * opening.ms) / entries),
    unit: "ms",
    details: {
      runs: entries,
      ms: opening.ms,
      "longest block of the event loop, ms": opening.blockedMs,
      "bytes for each run": rounded(quotaBytes - bytesPerEntry),
      "of the quota": rounded(quotaBytes),
      "RSS grew by MiB": rssMiB,
    },
  };
  const editor = await timed(() => documents.state(ns, key));
  const oldMs = await keystrokeMs(documents, key);
  let late = 0;
  const lateMs = await keystrokeMs(documents, key, () => {
    state.apply([batchOf(runs + late, key, startMs + runs * runMs + late++)]);
  });
  yield {
    what: "a keystroke, against one after 200 runs",
    wanted: 3,
    value: rounded(oldMs / youngMs),
    unit: "times",
    details: {
      ms: rounded(oldMs),
      "ms to encode the document for an editor": editor.ms,
      "ms after 200 runs": rounded(youngMs),
      "ms after an edit that arrives late": rounded(lateMs),
    },
  };
  const listing = await timed(() => documents.list(ns, { prefix: "", limit: 1_000 }));
  const deletion = await timed(() => documents.delete(ns, key));
  yield {
    what: "deleting, for each 1,000 runs",
    wanted: 500,
    value: rounded((1_000 * deletion.ms) / entries),
    unit: "ms",
    details: { ms: deletion.ms, "ms to list all documents before": listing.ms },
  };
}

await withTemporaryFolder((folder) => report(measure(folder), values));

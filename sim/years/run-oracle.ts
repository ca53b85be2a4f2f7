/**
 * Checks that the temporary writer ids of documents cost nothing but the documents' own entries.
 *
 *  - `crowded`: a version vector has rows that no write of a key needed. Its size is limited, so they would displace the spans by which a
 *    deleted value is recognized.
 *  - `grows`: a store keeps rows for runs that have ended.
 *  - `misread`: a document that is followed change by change differs from one that is read whole.
 */
import { decodeUtf8 } from "../../src/core/codec.ts";
import { authorBytes } from "../../src/core/ids.ts";
import type { Clock, Row } from "../../src/core/ports.ts";
import { docCheckpoint, docKeyRef, type DocPiece, docType } from "../../src/crdt/text.ts";
import { DocumentLog } from "../../src/features/data/documents/document-log.ts";
import { planCheckpoints } from "../../src/features/data/documents/updates.ts";
import { joinDocUpdates } from "../../src/features/data/documents/worker.ts";
import { timestampMs } from "../../src/state/hybrid-clock.ts";
import { stateLimits } from "../../src/state/limits.ts";
import type { State } from "../../src/state/state.ts";
import { type KeyRef, metaKey, prefixEnd, tables } from "../../src/state/storage/tables.ts";
import type { Write } from "../../src/state/write.ts";
import { readDoc } from "../workload.ts";
import type { AllWrites } from "./oracle.ts";

/** What the oracle knows about one run of one store. */
type Run = { readonly logs: Map<string, DocumentLog>; readonly periods: Set<string> };

type RunOracleDeps = {
  readonly allWrites: AllWrites;
  readonly report: (violation: string) => void;
  readonly count: (event: string) => void;
};

export class RunOracle {
  readonly #deps: RunOracleDeps;
  readonly #runs = new WeakMap<State, Run>();
  /** The periods in which a store wrote keys, each without a stop or a jump of its clock. Each needs at most one span. */
  #periods = 0;

  constructor(deps: RunOracleDeps) {
    this.#deps = deps;
  }

  /** Call this after a write that is not to a document. */
  onKeyWrite(state: State): void {
    const { periods } = this.#runOf(state);
    const time = Math.floor(timestampMs(state.clock.last) / stateLimits.spanGapMsMax);
    const period = `${state.author.writer.toHex()} ${state.author.unshared.moveCount} ${time}`;
    if (!periods.has(period)) this.#periods++;
    periods.add(period);
  }

  checkRows(name: string, state: State): void {
    const { allWrites, report, count } = this.#deps;
    const edits = allWrites.ofUsers.values().filter(({ subject }) => subject.type === docType);
    const nonces = new Set(edits.map(({ writer }) => writer.subarray(authorBytes).toHex()));
    const spans = namesUnder(state, Uint8Array.of(tables.versions));
    const later = spans.filter((span) => Buffer.from(span).includes("spans/1/")).length;
    if (later === stateLimits.spansMax) count("full version vectors");
    const names = spans.map((span) => span.toHex()).join();
    if (later > this.#periods || nonces.values().some((nonce) => names.includes(nonce)))
      report(`crowded: the version vector of ${name} has rows for edits of documents`);
    const chains = namesUnder(state, metaKey("chain/")).map(
      (row) => decodeUtf8(row).split("/")[0]!,
    );
    const kept = nonces.intersection(new Set(chains)).size;
    if (kept > 1 && !state.author.unshared.exist)
      report(`grows: ${name} has rows for ${kept} runs`);
  }

  /** Reads the document as an open one is read. Returns the checkpoints that a pause in the edits would write. */
  async read(state: State, clock: Clock, { namespace, key }: KeyRef): Promise<Write[]> {
    const { logs } = this.#runOf(state);
    const before = logs.get(key);
    const log = await (before?.update() ??
      DocumentLog.open(state, clock, docKeyRef(namespace, key)));
    logs.set(key, log);
    if (before) this.#deps.count(log === before ? "documents followed" : "documents read again");
    const { pieces, skipped, own, epoch, writer } = log.view(state.author.runWriter.bytes);
    if (namesOf(pieces) !== namesOf(readDoc(state, namespace, key).pieces.slice(skipped)))
      this.#deps.report(`misread: document ${key}`);
    log.trim();
    return planCheckpoints(own, pieces, writer, 2).map(({ range, runs }) => {
      const joined = runs.map((run) => {
        return { ...run[0]!, update: joinDocUpdates(run.map(({ update }) => update)) };
      });
      return docCheckpoint(key, { epoch, writer }, range, joined);
    });
  }

  #runOf(state: State): Run {
    const run = this.#runs.get(state) ?? { logs: new Map(), periods: new Set() };
    this.#runs.set(state, run);
    return run;
  }
}

function namesUnder(state: State, from: Uint8Array): Uint8Array[] {
  const rows = state.signed.range({ from, to: prefixEnd(from) });
  return Array.from(rows, ({ key }: Row) => key.slice(from.length));
}

function namesOf(pieces: readonly DocPiece[]): string {
  return pieces.map(({ stamp, hash }) => `${stamp} ${hash.toHex()}`).join();
}

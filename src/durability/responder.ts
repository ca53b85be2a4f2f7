/** Answers the questions of other members' audits, and audits a member that runs `sync` against this node's data. */
import { bytesKey } from "../core/codec.ts";
import { settledWithin } from "../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import type { MemberCalls, PeerId } from "../core/ports.ts";
import { isSettled, type Lack, nothing, sumOf } from "./amount.ts";
import type { Auditor, DurabilityDeps } from "./auditor.ts";
import { type Answerer, type DataSet, Obstacle, type Snapshot } from "./data-set.ts";
import { durabilityLimits } from "./limits.ts";
import { decodeRequest, encodeLack, encodeResponse } from "./messages.ts";
import { because } from "./reasons.ts";
import type { Refresher } from "./refresher.ts";

export const tokenBytes = 8;
/** In place of a token: the member only asks to be audited again soon. */
export const retraction = new Uint8Array(0);

/** A scan or an audit that takes longer continues, and the next request gets its result. */
const respondWithinMs = 2_000;

type ReverseAudit = {
  readonly ended: AbortController;
  readonly snapshot: Promise<Snapshot>;
  result?: Promise<Lack | undefined> | undefined;
  cancelExpiry?: () => void;
};

export class Responder {
  readonly #deps: DurabilityDeps;
  readonly #auditor: Auditor;
  readonly #refresher: Refresher;
  readonly #audits = new Map<string, ReverseAudit>();

  constructor(deps: DurabilityDeps, auditor: Auditor, refresher: Refresher) {
    this.#refresher = refresher;
    this.#deps = deps;
    this.#auditor = auditor;
  }

  readonly onQuestion: MemberCalls["call"] = (peer, request, signal) =>
    this.#respond(
      peer,
      request,
      (id) => this.#auditor.answererOf(id),
      (data, question) => data.answer(peer, question, signal),
    );

  readonly onReverseAudit: MemberCalls["call"] = (peer, request) =>
    this.#respond(
      peer,
      request,
      (id) => this.#auditor.find(id),
      async (data, token) => {
        if (token.length === retraction.length) {
          this.#refresher.onRetracted(data.id, peer);
          return encodeLack(nothing);
        }
        const key = `${peer} ${data.id} ${bytesKey(token.subarray(0, tokenBytes))}`;
        const lack = await this.#continue(key, data, peer).catch((error: unknown) => {
          this.#end(key);
          throw error;
        });
        if (lack === undefined) throw new CoterieError("OVERLOADED", "the audit has not ended");
        if (isSettled(lack)) this.#end(key);
        return encodeLack(lack);
      },
    );

  stop(): void {
    for (const key of this.#audits.keys()) this.#end(key);
  }

  /** Rejects only with `BAD_FORMAT`. */
  async #respond<T extends Answerer>(
    peer: PeerId,
    request: Uint8Array,
    find: (id: string) => T | undefined,
    work: (data: T, body: Uint8Array) => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    const { dataSet, body } = decodeRequest(request);
    const data = find(dataSet);
    const result = data?.mayAsk(peer) && (await work(data, body).catch(toCoterieError));
    // access can end while the answer is made
    if (!result || !data?.mayAsk(peer)) return encodeResponse(new Obstacle(because("noCopy")));
    if (result instanceof CoterieError) {
      if (result.code === "BAD_FORMAT") throw result;
      this.#deps.log.debug("could not answer an audit", { peer, reason: result.message });
    }
    return encodeResponse(result);
  }

  async #continue(key: string, data: DataSet, peer: PeerId): Promise<Lack | undefined> {
    const { clock } = this.#deps;
    const audit = this.#audits.get(key) ?? this.#begin(key, data, peer);
    audit.cancelExpiry?.();
    audit.cancelExpiry = clock.after(durabilityLimits.snapshotIdleMs, () => this.#end(key));
    const result = (audit.result ??= audit.snapshot.then(async (snapshot) => {
      const lack = await this.#auditor.audit(data, snapshot, peer, audit.ended.signal);
      // the member need not wait for these, but should hear of them before it removes this node
      const { items, bytes } = snapshot.withheld?.() ?? nothing;
      return lack && sumOf([lack, { items, bytes, declined: items }]);
    }));
    if (!(await settledWithin(clock, respondWithinMs, result))) {
      const hasScanned = await settledWithin(clock, 0, audit.snapshot);
      return hasScanned ? undefined : { ...nothing, ...because("scanning") };
    }
    audit.result = undefined;
    return result;
  }

  #begin(key: string, data: DataSet, peer: PeerId): ReverseAudit {
    const same = [...this.#audits.keys()].filter((other) =>
      other.startsWith(`${peer} ${data.id} `),
    );
    // the oldest is likely of a `sync` that has ended; if not, that gets a later snapshot
    if (same.length >= durabilityLimits.snapshotsPerPeerMax) this.#end(same[0]!);
    const ended = new AbortController();
    const audit = { ended, snapshot: this.#auditor.scan(data, ended.signal) };
    this.#audits.set(key, audit);
    return audit;
  }

  #end(key: string): void {
    const audit = this.#audits.get(key);
    if (audit === undefined) return;
    this.#audits.delete(key);
    audit.cancelExpiry?.();
    audit.ended.abort(new CoterieError("ABORTED", "the audit is no longer needed"));
    // a request has reported the rejection, or none is left to
    audit.snapshot.then(
      (snapshot) => snapshot.release(),
      () => undefined,
    );
  }
}

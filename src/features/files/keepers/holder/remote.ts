/** One keeper's copy of one namespace, as a holder calls it. */
import type { PeerId } from "../../../../core/ports.ts";
import { Obstacle } from "../../../../durability/data-set.ts";
import { because } from "../../../../durability/reasons.ts";
import type { ScopeId } from "../../../../private-namespaces/genesis.ts";
import type { BulkCalls } from "../../../framework/member-calls.ts";
import {
  decodeCommits,
  decodeResponse,
  decodeState,
  encodeRequest,
  type KeeperState,
  type Range,
  type Request,
  type StoredCommit,
} from "../protocol.ts";

/** For less, the round trips of a new socket cost more than libp2p's stream does. */
const bulkBytesMin = 64 * 1024;

/** A refusal rejects with an `Obstacle`. */
export class Remote {
  /** Of all requests and responses. */
  readonly traffic = { sentBytes: 0, receivedBytes: 0 };
  /** The `get` calls that are under way. */
  openReads = 0;
  /** What each `state` call tells the keeper. */
  wantedBytes = 0;
  readonly #calls: BulkCalls;
  readonly #keeper: PeerId;
  readonly #scope: ScopeId;
  readonly #signal: AbortSignal;

  constructor(calls: BulkCalls, keeper: PeerId, scope: ScopeId, signal: AbortSignal) {
    this.#calls = calls;
    this.#keeper = keeper;
    this.#scope = scope;
    this.#signal = signal;
  }

  async state(beginsRound = false): Promise<KeeperState> {
    const { body } = await this.#call({
      kind: "state",
      beginsRound,
      wantedBytes: this.wantedBytes,
    });
    return decodeState(body);
  }

  async commits(from: number): Promise<StoredCommit[]> {
    return decodeCommits((await this.#call({ kind: "commits", from })).body, from);
  }

  async get(object: string, ranges: readonly Range[], signal?: AbortSignal): Promise<Uint8Array> {
    const bytes = ranges.reduce((sum, { length }) => sum + length, 0);
    this.openReads++;
    const answer = this.#call({ kind: "get", object, ranges }, bytes, signal);
    return (await answer.finally(() => this.openReads--)).body;
  }

  async put(bytes: Uint8Array, isForCheckpoint: boolean): Promise<void> {
    await this.#call({ kind: "put", isForCheckpoint, bytes }, bytes.length);
  }

  /** Resolves with false if another commit came first, or an object is gone. */
  async append(bytes: Uint8Array): Promise<boolean> {
    return (await this.#call({ kind: "append", bytes }, bytes.length)).status === "ok";
  }

  async #call(
    request: Request,
    bytes = 0,
    given?: AbortSignal,
  ): Promise<ReturnType<typeof decodeResponse>> {
    const signal = given ? AbortSignal.any([given, this.#signal]) : this.#signal;
    const encoded = encodeRequest(this.#scope, request);
    const answer = await this.#calls.call(this.#keeper, encoded, signal, bytes >= bulkBytesMin);
    signal.throwIfAborted();
    this.traffic.sentBytes += encoded.length;
    this.traffic.receivedBytes += answer.length;
    const response = decodeResponse(answer);
    if (response.status === "full") throw new Obstacle(because("keeperFull"));
    if (response.status === "denied" || response.status === "rulesDiffer")
      throw new Obstacle(because("rulesDiffer"));
    return response;
  }
}

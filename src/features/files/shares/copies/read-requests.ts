/**
 * Reads a copy from the disk for a member that wants to drop its own (`drop-copy.ts`). That may take
 * hours, so the member repeats its question with the same token. A new token gets a new read.
 */
import PQueue from "p-queue";
import QuickLRU from "quick-lru";
import { BinaryReader, BinaryWriter, bytesKey } from "../../../../core/codec.ts";
import { settledWithin } from "../../../../core/concurrency.ts";
import type { Clock, PeerId } from "../../../../core/ports.ts";
import type { Answerer, Ask } from "../../../../durability/data-set.ts";
import type { BlockStore } from "../blocks/block-store.ts";
import { parseRootCid } from "../../transfer/cid.ts";
import { isHeld } from "./held-versions.ts";
import { fileLimits } from "../limits.ts";
import type { LocalCopies } from "./local-copies.ts";
import { readRoot } from "./share-questions.ts";

type ReadRequestsDeps = {
  readonly blocks: BlockStore;
  readonly local: LocalCopies;
  readonly clock: Clock;
};

const questionsId = "share-reads";
/** The index of a result is its byte on the wire. */
const results = ["failed", "intact", "reading"] as const;
type ReadResult = (typeof results)[number];

export const readTokenBytes = 8;

export async function askToRead(ask: Ask, root: string, token: Uint8Array): Promise<ReadResult> {
  const question = new BinaryWriter().prefixedText(root).bytes(token).finish();
  return results[new BinaryReader(await ask(questionsId, question)).u8()] ?? "failed";
}

export class ReadRequests implements Answerer {
  readonly id = questionsId;
  readonly mayAsk = (): boolean => true;
  readonly #deps: ReadRequestsDeps;
  readonly #queue = new PQueue({ concurrency: 1 });
  /** The reads that have not begun, by root. Each serves all who ask until then. */
  readonly #waiting = new Map<string, Promise<boolean>>();
  readonly #byRequest = new QuickLRU<string, Promise<boolean>>({
    maxSize: fileLimits.readRequestsMax,
  });
  readonly #stopped = new AbortController();
  /** The disk rests after a read for as long as that took, in monotonic time. */
  #restsUntilMs = 0;

  constructor(deps: ReadRequestsDeps) {
    this.#deps = deps;
  }

  async answer(peer: PeerId, question: Uint8Array): Promise<Uint8Array> {
    const reader = new BinaryReader(question);
    const root = readRoot(reader);
    const request = `${peer} ${root} ${bytesKey(reader.bytes(readTokenBytes))}`;
    return Uint8Array.of(results.indexOf(await this.#resultOf(root, request)));
  }

  stop(): Promise<void> {
    this.#stopped.abort();
    return this.#queue.onIdle();
  }

  async #resultOf(root: string, request: string): Promise<ReadResult> {
    const { blocks, clock } = this.#deps;
    if (this.#stopped.signal.aborted || !isHeld(blocks.root(parseRootCid(root)))) return "failed";
    const read = this.#byRequest.get(request) ?? this.#waiting.get(root) ?? this.#enqueue(root);
    this.#byRequest.set(request, read);
    if (!(await settledWithin(clock, fileLimits.readAnswerMs, read))) return "reading";
    return (await read) ? "intact" : "failed";
  }

  #enqueue(root: string): Promise<boolean> {
    const { clock, local } = this.#deps;
    const { signal } = this.#stopped;
    const read = this.#queue.add(async () => {
      await clock.sleep(Math.max(0, this.#restsUntilMs - clock.monotonicMs()), signal);
      this.#waiting.delete(root);
      const beganMs = clock.monotonicMs();
      const isIntact = await local.isIntact(parseRootCid(root), signal);
      const endedMs = clock.monotonicMs();
      this.#restsUntilMs = endedMs + (endedMs - beganMs);
      return isIntact;
    });
    this.#waiting.set(root, read);
    return read;
  }
}

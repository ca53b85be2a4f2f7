/**
 * Keeps each author's messages in order. They can overtake each other when a link opens, or when a relay is faster than the direct way.
 *
 * The salt of a message has the id of its author's run, a number that counts from 0, and whether the message before it may still be
 * under way. The salts of 0.9.0 are random, so each of its messages looks like the first of a run, and is passed on at once.
 */
import { BinaryReader, BinaryWriter } from "../../../core/codec.ts";
import type { Clock, Metrics, PeerId, Random } from "../../../core/ports.ts";
import { eventLimits } from "./limits.ts";

/** The salts of this node's messages. */
export function* numberedSalts(clock: Clock, random: Random): Generator<Uint8Array, never> {
  for (let lastMs = -Infinity; ;) {
    const run = random.bytes(4);
    for (let number = 0; number < 2 ** 31; number++) {
      const followsClosely = clock.monotonicMs() - lastMs < eventLimits.holdMs;
      lastMs = clock.monotonicMs();
      yield new BinaryWriter()
        .bytes(run)
        .u32(2 * number + Number(followsClosely))
        .finish();
    }
  }
}

type SequencerDeps<Message> = {
  readonly clock: Clock;
  readonly metrics: Metrics;
  deliver(message: Message): void;
  /** Some of the author's messages before the next one will never be delivered. */
  onLoss(author: PeerId): void;
};

type Run<Message> = {
  readonly author: PeerId;
  readonly id: number;
  next: number;
  /** The messages that wait for an earlier one, by their numbers. */
  readonly held: Map<
    number,
    { readonly message: Message; readonly cancel: (() => void) | undefined }
  >;
};

export class Sequencer<Message> {
  readonly #deps: SequencerDeps<Message>;
  /** The latest run of each member that has published. */
  readonly #runs = new Map<PeerId, Run<Message>>();
  #heldCount = 0;

  constructor(deps: SequencerDeps<Message>) {
    this.#deps = deps;
  }

  add(author: PeerId, salt: Uint8Array, message: Message): void {
    const { clock, metrics } = this.#deps;
    const reader = new BinaryReader(salt);
    const id = reader.u32();
    const position = reader.u32();
    const number = position >>> 1;
    const followsClosely = position % 2 === 1;
    let run = this.#runs.get(author);
    if (run?.id !== id) {
      if (run !== undefined) this.#release(run, Infinity);
      run = { author, id, next: number, held: new Map() };
      this.#runs.set(author, run);
    }
    if (number < run.next || run.held.has(number)) return metrics.count("events.late");
    const giveUp = (): void => this.#release(run, number);
    const waits =
      number > run.next && followsClosely && this.#heldCount < eventLimits.heldMessagesMax;
    run.held.set(number, {
      message,
      cancel: waits ? clock.after(eventLimits.holdMs, giveUp) : undefined,
    });
    this.#heldCount++;
    if (!waits) giveUp();
  }

  /** Delivers all that is held. */
  flush(): void {
    for (const run of this.#runs.values()) this.#release(run, Infinity);
  }

  /** Delivers the messages up to `last` whatever is missing among them, and those that follow without a gap. */
  #release(run: Run<Message>, last: number): void {
    for (const [number, { message, cancel }] of [...run.held].toSorted(([a], [b]) => a - b)) {
      if (number > run.next) {
        if (number > last) return;
        this.#deps.metrics.count("events.gaps");
        this.#deps.onLoss(run.author);
      }
      cancel?.();
      run.held.delete(number);
      this.#heldCount--;
      run.next = number + 1;
      this.#deps.deliver(message);
    }
  }
}

import { expect } from "vitest";
import { Prng } from "../../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../../sim/engine/virtual-clock.ts";
import { SimDisk } from "../../../sim/machine/sim-disk.ts";
import { decodeUtf8 } from "../../../src/core/codec.ts";
import { getRegister } from "../../../src/crdt/register.ts";
import { StateWithHistory } from "../../../src/history/state-with-history.ts";
import type { StateDeps } from "../../../src/state/state-deps.ts";
import type { State } from "../../../src/state/state.ts";
import type { Write } from "../../../src/state/write.ts";
import { network, register, testWriter, wallMs } from "../../../harness/state.ts";

type Open = (deps: StateDeps) => State;
const openCurrent: Open = (deps) => new StateWithHistory(deps);

/** A state that puts one key, on a disk whose power failures take all that was not flushed. */
export class EarlySender {
  readonly #random = new Prng(1);
  readonly disk: SimDisk = new SimDisk("disk", this.#random, { flushesEarly: false });
  state: State = this.#start(openCurrent);
  nowMs: number = wallMs;
  readonly #firstWriter = this.state.author.writer.toHex();

  get value(): string {
    return decodeUtf8(getRegister(this.state, "default", "k")!.value.bytes);
  }

  get hasFirstWriter(): boolean {
    return this.state.author.writer.toHex() === this.#firstWriter;
  }

  write(write: Write): Uint8Array {
    return this.state.author.write([{ namespace: "default", entries: [write] }], this.nowMs)[0]!
      .bundle;
  }

  flush(): void {
    this.disk.replaceRows([...this.disk.rows()]);
  }

  putAndFlush(value: string): Uint8Array {
    const bundle = this.write(register("k", value));
    const onFlushed = this.state.author.reservation.extend("default", this.nowMs);
    this.flush();
    onFlushed();
    return bundle;
  }

  putEarly(value: string): Uint8Array {
    const bundle = this.write(register("k", value));
    expect(this.state.author.reservation.covers("default")).toBe(true);
    return bundle;
  }

  /** Returns the number of new entries. */
  receive(bundle: Uint8Array): number {
    return this.state.ingest(bundle, "member", this.nowMs + 60_000).applied;
  }

  /** `open` opens the state of the release that starts then. */
  losePower(open = openCurrent): void {
    this.disk.replaceRows([...this.disk.flushedRows()]);
    this.state = this.#start(open);
  }

  #start(open: Open): State {
    const store = this.disk.open(new ProcessClock(new VirtualTime(this.#random), () => wallMs));
    const { identity } = testWriter("here");
    return open({ store, identity, network, random: this.#random, origin: "here" });
  }
}

/**
 * Proves that the directory is the one that the index describes: an empty file whose name has the store's id and a counter. The counter
 * rises on the disk before it does in the index, so a lower one means that the disk was rolled back.
 */
import { CoterieError } from "../../../../core/errors.ts";
import { ownDirectory } from "../model/paths.ts";
import type { JoinCause } from "../model/phase.ts";
import type { EngineDeps } from "./parts.ts";

/** Nothing is synchronized until the cause is gone, or the user agrees to join again. */
export class UnknownDirectory extends CoterieError {
  constructor(message: string, options?: { readonly hint: string }) {
    super("CONFLICT", message, options);
  }
}

function counterOf(
  markers: readonly string[],
  meta: EngineDeps["index"]["meta"],
  ownId: string,
): number {
  if (meta?.storeId !== ownId) {
    throw new UnknownDirectory(
      "this node's record of its files was replaced after a loss of write access, a repair or a restore",
    );
  }
  const [storeId, counter] = markers[0]?.split("-") ?? [];
  if (storeId === undefined) {
    throw new UnknownDirectory(`its ${ownDirectory} marker is missing; is the disk mounted?`);
  }
  if (markers.length > 1 || storeId !== ownId || !(Number(counter) >= meta.counter)) {
    throw new UnknownDirectory("its directory was replaced, or restored from a backup");
  }
  return Number(counter);
}

/** Resolves with its name, or rejects with `UnknownDirectory`. It can run beside the engine. */
export async function checkMarker({
  disk,
  index,
  state,
}: Pick<EngineDeps, "disk" | "index" | "state">): Promise<string> {
  const { meta } = index;
  const markers = await disk.markers();
  counterOf(markers, meta, state.storeId.toHex());
  return markers[0]!;
}

export class Marker {
  readonly #deps: EngineDeps;
  readonly #storeId: string;
  #counter = 0;

  constructor(deps: EngineDeps) {
    this.#deps = deps;
    this.#storeId = deps.state.storeId.toHex();
  }

  get name(): string {
    return `${this.#storeId}-${this.#counter}`;
  }

  /** True if the index has recorded every change that the marker counts. */
  get isCurrent(): boolean {
    return this.#counter === this.#deps.index.meta?.counter;
  }

  /** Throws `UnknownDirectory`. */
  verify(markers: readonly string[]): void {
    this.#counter = counterOf(markers, this.#deps.index.meta, this.#storeId);
  }

  /** Call it after changing these directories, and before changing bases. */
  async raise(directories: readonly string[] = []): Promise<void> {
    const { disk, index } = this.#deps;
    const counter = this.#counter + 1;
    await disk.renameMarker(this.name, `${this.#storeId}-${counter}`);
    this.#counter = counter;
    await disk.flush([...directories, ownDirectory], "directory");
    index.update({ counter });
  }

  /** Starts over with whatever the directory has. `replay` fills the emptied index, and resolves with the counter of its source. */
  async join(cause: JoinCause, replay: () => Promise<number>): Promise<void> {
    const { clock, disk, index, state } = this.#deps;
    // above the counter of every earlier marker
    this.#counter = Math.max(Math.floor(clock.wallMs()), index.meta?.counter ?? 0) + 1;
    if ((await disk.inspect([""])).found[0]?.kind !== "directory") {
      throw new CoterieError("NOT_FOUND", "the folder's directory does not exist");
    }
    state.author.renewWriter(); // the directory may lack versions that this node wrote
    await index.reset();
    this.#counter = Math.max(this.#counter, (await replay()) + 1);
    await index.store.flushed();
    await disk.createMarker(this.name);
    await disk.flush(["", ownDirectory], "directory");
    index.meta = {
      storeId: this.#storeId,
      counter: this.#counter,
      isJoining: true,
      isRollback: cause === "rollback",
      revision: "0",
    };
    await index.store.flushed();
  }
}

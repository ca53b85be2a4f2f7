/**
 * The pins of this node. A root is `pinned` in the block store for as long as any pin refers to it.
 * A name has several pins if several of its versions were pinned, or were shared concurrently.
 */
import PQueue from "p-queue";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { normalizeName } from "../../../../core/names.ts";
import type { Log } from "../../../../core/ports.ts";
import { isCid, parseRootCid } from "../../transfer/cid.ts";
import type { PinView } from "../schemas.ts";
import type { SuccessionDeps } from "../copies/succession.ts";
import type { Pin, PinFile } from "./pin-file.ts";

type PinsDeps = SuccessionDeps & { readonly log: Log };

export class Pins {
  readonly #deps: PinsDeps;
  #file: PinFile;
  readonly #changes = new PQueue({ concurrency: 1 });
  #pins: readonly Pin[];

  constructor(deps: PinsDeps, file: PinFile) {
    this.#deps = deps;
    this.#file = file;
    this.#pins = file.saved;
  }

  /**
   * Records the pins that only the block store knows, as those of releases before 0.6.0. It must run
   * before the replicator, which forgets the names of replaced versions.
   */
  async adopt(knownNames: () => ReadonlyMap<string, string>): Promise<void> {
    const { blocks, held, log } = this.#deps;
    const recorded = new Set(this.#pins.map(({ root }) => root));
    let unrecorded = [...blocks.roots()].filter(
      ({ cid, reasons }) => reasons.includes("pinned") && !recorded.has(cid.toString()),
    );
    // Only the roots of a rebuilt index have never been used.
    if (unrecorded.some(({ usedAt }) => usedAt === 0)) {
      await this.#restoreCopies(recorded);
      unrecorded = unrecorded.filter(({ cid }) => blocks.root(cid)?.reasons.includes("pinned"));
    }
    const roots = unrecorded
      .toSorted((a, b) => a.usedAt - b.usedAt)
      .map(({ cid }) => cid.toString());
    if (roots.length === 0) return;
    const known = knownNames();
    const adopted = roots.map((root): Pin => {
      const name = held.namesOf(root)[0] ?? known.get(root) ?? null;
      return { name, root, follows: false, ...(name === null && { isNameUnknown: true }) };
    });
    this.#pins = [...this.#pins, ...adopted];
    // On a full disk, shares must still start, so that space can be freed.
    await this.#file.save(this.#pins).catch((error: unknown) => {
      log.warn("could not save the names of pins", { reason: toCoterieError(error).message });
    });
  }

  /** A rebuilt index pins whatever nothing links. Copies of shares get their own reason back, or they would outlast their removal. */
  async #restoreCopies(pinned: ReadonlySet<string>): Promise<void> {
    const { blocks, candidates, catalog, held } = this.#deps;
    for (const [root] of held.all()) {
      const cid = parseRootCid(root);
      const { owners = [], bytes = 0 } = catalog.get(root) ?? {};
      const reason = owners.includes(candidates.self) ? "shared" : "kept";
      await blocks.retain(cid, reason, { whole: true, bytes });
      if (this.fault === undefined && !pinned.has(root)) blocks.release(cid, "pinned");
    }
  }

  /** Takes the file again after it could not be used, and adds the pins that it lacks. Throws its fault if it has one. */
  reopen(file: PinFile): Promise<void> {
    return this.#changes.add(async () => {
      if (file.fault === undefined) {
        const saved = new Set(file.saved.map(({ root }) => root));
        const added = this.#pins.filter(({ root }) => !saved.has(root));
        const pins = [...file.saved, ...added];
        if (added.length > 0) await file.save(pins);
        this.#pins = pins;
      }
      this.#file = file;
      if (file.fault !== undefined) throw file.fault;
    });
  }

  /** The roots of the adopted pins that still lack a name. */
  withUnknownName(): string[] {
    return this.#pins.filter(({ isNameUnknown }) => isNameUnknown).map(({ root }) => root);
  }

  /** Gives an adopted pin its name. */
  setName(root: string, name: string): Promise<void> {
    return this.#change([], (pins) =>
      pins.map((pin) =>
        pin.root === root && pin.isNameUnknown ? { name, root, follows: false } : pin,
      ),
    );
  }

  /** See `PinFile.fault`. */
  get fault(): CoterieError | undefined {
    return this.#file.fault;
  }

  list(): PinView[] {
    return this.#pins.map((pin) => {
      const row = this.#deps.blocks.root(parseRootCid(pin.root));
      const isHere = row?.reasons.includes("pinned") === true;
      return { ...pin, bytes: row?.bytes ?? 0, isHere, state: this.#stateOf(pin) };
    });
  }

  /** Pins one version, which must be here. Its name is no longer followed. */
  add(root: string, name: string | null): Promise<void> {
    return this.#change([root], (pins) => [
      ...pins
        .filter((pin) => pin.name !== name || pin.root !== root)
        .map((pin) => (pin.name === name ? { ...pin, follows: false } : pin)),
      { name, root, follows: false },
    ]);
  }

  /** Moves the latest pin of a name to these versions, which must be here, and makes it follow. */
  follow(name: string, roots: readonly string[]): Promise<void> {
    return this.#change(roots, (pins) => {
      const latest = pins.findLast((pin) => pin.name === name);
      return withFollowed(
        pins.filter((pin) => pin !== latest),
        name,
        roots,
      );
    });
  }

  /** Takes what was fetched in the background for a pin, unless that was removed meanwhile. */
  advance({ name, follows }: Pin, roots: readonly string[]): Promise<void> {
    return this.#change(roots, (pins) => {
      const isFollowed = follows && pins.some((pin) => pin.name === name && pin.follows);
      return isFollowed ? withFollowed(pins, name, roots) : pins;
    });
  }

  /** Rejects with `NOT_FOUND`. */
  remove(nameOrCid: string): Promise<void> {
    return this.#change([], (pins) => {
      const removed = this.#meantBy(nameOrCid);
      if (removed.length > 0) return pins.filter((pin) => !removed.includes(pin));
      throw new CoterieError("NOT_FOUND", `${nameOrCid} is not pinned`, {
        hint: "list this node's pins with: coterie share ls --pins",
      });
    });
  }

  /** A name means its current pin, or else its outdated ones, or else any plain pin of its content. */
  #meantBy(nameOrCid: string): readonly Pin[] {
    if (isCid(nameOrCid))
      return this.#pins.filter(({ root }) => root === parseRootCid(nameOrCid).toString());
    const name = normalizeName(nameOrCid);
    const current = this.#deps.shares.get(name).map(({ root }) => root);
    const named = this.#pins.filter((pin) => pin.name === name);
    const choices = [
      named.filter(({ root, follows }) => follows || current.includes(root)),
      named,
      this.#pins.filter(({ root, follows }) => !follows && current.includes(root)),
    ];
    return choices.find((pins) => pins.length > 0) ?? [];
  }

  #stateOf({ name, root }: Pin): PinView["state"] {
    if (name === null) return "unnamed";
    const current = this.#deps.shares.get(name);
    if (current.length === 0) return "removed";
    return current.some((share) => share.root === root) ? "current" : "outdated";
  }

  /** Keeps the `fetched` roots that the new pins refer to, before it releases any other. */
  #change(fetched: readonly string[], edit: (pins: readonly Pin[]) => readonly Pin[]) {
    const { blocks } = this.#deps;
    return this.#changes.add(async () => {
      const before = this.#pins;
      const after = edit(before);
      const wanted = new Set(after.map(({ root }) => root));
      for (const root of fetched) {
        if (wanted.has(root)) await blocks.retain(parseRootCid(root), "pinned");
        else await this.#release(root);
      }
      for (const { root, name } of before.filter((pin) => !wanted.has(pin.root))) {
        await this.#release(root);
        // A download from before the pin would keep the space from `share gc`.
        if (name !== null) blocks.release(parseRootCid(root), "cached");
      }
      this.#pins = after;
      await this.#file.save(after);
    });
  }

  /** A version of a share becomes a replica first, and stays one unless other members prove their copies. */
  async #release(root: string): Promise<void> {
    const { blocks, catalog, held, proof } = this.#deps;
    const cid = parseRootCid(root);
    const reasons = blocks.root(cid)?.reasons ?? [];
    const isShared =
      catalog.get(root) !== undefined || catalog.named(held.namesOf(root)).length > 0;
    const becomesReplica = isShared && reasons.includes("pinned") && !reasons.includes("kept");
    if (becomesReplica) await blocks.retain(cid, "kept");
    blocks.release(cid, "pinned");
    if (becomesReplica) void proof.dropReplica(root);
  }
}

function withFollowed(pins: readonly Pin[], name: Pin["name"], roots: readonly string[]): Pin[] {
  const others = pins.filter((pin) => pin.name !== name || !pin.follows);
  return [...others, ...roots.map((root) => ({ name, root, follows: true }))];
}

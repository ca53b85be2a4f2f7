/**
 * Member metadata: name, version, labels and addresses, which each member writes about itself as JSON to namespace `sys`, key
 * `members/<peer id>`. Anyone can write such an entry, so every field is checked and bounded when it is read. Layout:
 * docs/reference/formats/state.md, "Values".
 */
import { encodeUtf8 } from "../core/codec.ts";
import { toCoterieError } from "../core/errors.ts";
import { type Tags, validTags } from "../core/tags.ts";
import type { Clock, Log, PeerId } from "../core/ports.ts";
import { parseJsonFields } from "../core/value.ts";
import { membershipLimits } from "./limits.ts";

export type MemberMetadata = {
  readonly name: string;
  readonly version: string;
  /** It stopped, or its machine sleeps, and it said so before. */
  readonly offline: boolean;
  /** Absent if there are none. */
  readonly labels?: Tags;
  /** @internal Where it could last be reached, as unchecked multiaddrs. Absent if there are none, as before 0.5.0. */
  readonly addresses?: readonly string[];
};

export type LocalMetadataDeps = {
  readonly clock: Clock;
  readonly log: Log;
  /** Reads this node's entry from the replicated state. */
  read(): Uint8Array | undefined;
  /** Rejects while the store is read-only. */
  write(metadata: Uint8Array): Promise<unknown>;
};

const retryMs = 2_000;

/** Keeps this node's own metadata up to date. */
export class LocalMetadata {
  readonly #deps: LocalMetadataDeps;
  /** Undefined before `start`. */
  #metadata: MemberMetadata | undefined;
  #cancelRetry: (() => void) | undefined;
  #hasCorrected = false;

  constructor(deps: LocalMetadataDeps) {
    this.#deps = deps;
  }

  /** Publishes the metadata unless the network already has it. */
  async start(
    name: string,
    version: string,
    labels: Tags,
    addresses: readonly string[] = [],
  ): Promise<void> {
    this.#metadata = createMetadata({ name, version, offline: false }, labels, addresses);
    if (!this.#isPublished) await this.#save();
  }

  /**
   * Call it when this node's entry has changed. After a restore, the network has a later one than the backup. Other differences than
   * `offline` are corrected only once, or two clones would overwrite each other without end.
   */
  async onChanged(): Promise<void> {
    if (this.#metadata?.offline !== false || this.#isPublished) return;
    if (this.#hasCorrected && this.#published?.offline !== true) return;
    this.#hasCorrected = true;
    await this.#save();
  }

  get #published(): MemberMetadata | undefined {
    const stored = this.#deps.read();
    return stored && decodeMetadata(stored);
  }

  get #isPublished(): boolean {
    return JSON.stringify(this.#published) === JSON.stringify(this.#metadata);
  }

  async setLabels(labels: Tags): Promise<void> {
    await this.#change(labels, this.#metadata?.addresses);
  }

  async setAddresses(addresses: readonly string[]): Promise<void> {
    if (addresses.join() !== (this.#metadata?.addresses ?? []).join())
      await this.#change(this.#metadata?.labels, addresses);
  }

  async #change(labels: Tags | undefined, addresses: readonly string[] | undefined): Promise<void> {
    const metadata = this.#metadata;
    if (metadata === undefined) return;
    this.#metadata = createMetadata(metadata, labels, addresses);
    if (!metadata.offline) await this.#save();
  }

  /**
   * Marks this node as offline, and writes nothing more until `setOnline`. `incarnation` is that of its offline record. Rejects while
   * the store is read-only.
   */
  async setOffline(incarnation?: number): Promise<void> {
    this.#cancelRetry?.();
    if (this.#metadata === undefined) return;
    this.#metadata = { ...this.#metadata, offline: true };
    await this.#write(this.#metadata, incarnation);
  }

  async setOnline(): Promise<void> {
    if (this.#metadata?.offline !== true) return;
    this.#metadata = { ...this.#metadata, offline: false };
    await this.#save();
  }

  /** Retries until it succeeds, so that a read-only store does not keep the daemon from starting. */
  async #save(): Promise<void> {
    const { clock, log } = this.#deps;
    this.#cancelRetry?.();
    if (this.#metadata === undefined) return;
    try {
      await this.#write(this.#metadata);
    } catch (error) {
      const { code, message: reason } = toCoterieError(error);
      log.warn("could not publish this node's metadata; will retry", { code, reason });
      if (this.#metadata === undefined) return;
      this.#cancelRetry?.();
      this.#cancelRetry = clock.after(retryMs, () => void this.#save());
    }
  }

  #write(metadata: MemberMetadata, incarnation?: number): Promise<unknown> {
    return this.#deps.write(encodeMetadata(metadata, this.#deps.read(), incarnation));
  }
}

function createMetadata(
  { name, version, offline }: MemberMetadata,
  labels: unknown,
  addresses: unknown,
): MemberMetadata {
  const valid = validTags(labels);
  const given = Array.isArray(addresses) ? addresses.slice(0, addressesMax) : [];
  const texts = given.filter((each) => typeof each === "string" && each.length <= addressCharsMax);
  return {
    name,
    version,
    offline,
    ...(Object.keys(valid).length > 0 && { labels: valid }),
    ...(texts.length > 0 && { addresses: texts as string[] }),
  };
}

const memberKeyPrefix = "members/";

export function memberKey(peer: PeerId): string {
  return memberKeyPrefix + peer;
}

/** The member that a key of `sys` is about; undefined for other keys. */
export function memberFromKey(key: string): PeerId | undefined {
  if (!key.startsWith(memberKeyPrefix)) return undefined;
  const peer = key.slice(memberKeyPrefix.length);
  return peer.includes("/") ? undefined : peer;
}

type JsonFields = Readonly<Record<string, unknown>>;

const textCharsMax = 128;
const addressesMax = 8;
const addressCharsMax = 300;
const knownFields: ReadonlySet<string> = new Set([
  "name",
  "version",
  "left",
  "labels",
  "addresses",
  "incarnation",
]);

/** Keeps fields of `previous`, the stored metadata, that a newer version of the program added. */
export function encodeMetadata(
  metadata: MemberMetadata,
  previous?: Uint8Array,
  incarnation?: number,
): Uint8Array {
  const { name, version, offline: left, labels, addresses } = metadata;
  const known = { name, version, left, labels, addresses, incarnation };
  return encodeUtf8(JSON.stringify({ ...known, ...unknownFields(previous) }));
}

function unknownFields(metadata: Uint8Array | undefined): JsonFields {
  const fields = metadata === undefined ? {} : (parseJsonFields(metadata) ?? {});
  const unknown = Object.fromEntries(
    Object.entries(fields).filter(([name]) => !knownFields.has(name)),
  );
  const bytes = encodeUtf8(JSON.stringify(unknown)).length;
  return bytes > membershipLimits.metadataUnknownBytesMax ? {} : unknown;
}

/** Returns undefined if name or version is missing. Drops invalid optional fields and truncates long texts. */
export function decodeMetadata(bytes: Uint8Array): MemberMetadata | undefined {
  const { name, version, left, labels, addresses } = parseJsonFields(bytes) ?? {};
  if (typeof name !== "string" || typeof version !== "string") return undefined;
  const texts = { name: name.slice(0, textCharsMax), version: version.slice(0, textCharsMax) };
  return createMetadata({ ...texts, offline: left === true }, labels, addresses);
}

/** The incarnation with which the member went offline. Releases before 0.8.0 write none. */
export function offlineIncarnationOf(bytes: Uint8Array): number {
  const { incarnation } = parseJsonFields(bytes) ?? {};
  return typeof incarnation === "number" ? incarnation : Number.POSITIVE_INFINITY;
}

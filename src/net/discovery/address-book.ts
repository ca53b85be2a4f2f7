/**
 * The address book: for each peer the addresses at which a handshake succeeded, with the time of the last success. A
 * restarted node uses it to find its network again. It holds at most `addressBookPeersMax` peers with
 * `addressesPerPeerMax` addresses each; the peers that were not reached for the longest time are removed first.
 *
 * A second book holds the bare, named and web addresses that peers advertise, which earlier releases would take for damage in the first.
 *
 * On disk it is `{"version":1,"peers":[{"peer":...,"addresses":[{"address":...,"lastSuccessAt":ms}]}]}`, written
 * atomically and readable by the owner only. A damaged file is renamed and the node starts with an empty book. If the
 * disk refuses a write, only the changes since the last one are lost.
 */
import { stat } from "node:fs/promises";
import { setBounded } from "../../core/bounded-map.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { isPeerId } from "../../core/ids.ts";
import type { Clock, Log, Metrics, PeerId } from "../../core/ports.ts";
import { checkIntact, writeCheckedFile } from "../../host/data-dir/file-checksums.ts";
import { readTextFile } from "../../host/files.ts";
import { directAddress } from "../addresses.ts";
import { netLimits } from "../limits.ts";
import { rename } from "../../host/platform/files/rename.ts";

type BookAddress = { readonly address: string; readonly lastSuccessAt: number };
type BookPeer = { readonly peer: PeerId; readonly addresses: readonly BookAddress[] };

export class AddressBook {
  /**
   * Addresses by peer, the latest success first; the peer with the oldest success comes first. The order is that of the events, which a
   * changed clock does not affect.
   */
  readonly #peers = new Map<PeerId, readonly BookAddress[]>();
  readonly #onChange: () => void;

  /** `peers` as `entries` returned them. */
  constructor(peers: readonly BookPeer[], onChange: () => void) {
    this.#onChange = onChange;
    for (const { peer, addresses } of peers) this.#peers.set(peer, addresses);
  }

  /** Records that a handshake with the peer succeeded at this address. */
  recordSuccess(peer: PeerId, address: string, nowMs: number): void {
    const others = (this.#peers.get(peer) ?? []).filter((known) => known.address !== address);
    const latest = { address, lastSuccessAt: nowMs };
    const addresses = [latest, ...others].slice(0, netLimits.addressesPerPeerMax);
    setBounded(this.#peers, peer, addresses, netLimits.addressBookPeersMax);
    this.#onChange();
  }

  forget(peer: PeerId, address: string): void {
    const others = this.#peers.get(peer)?.filter((known) => known.address !== address);
    if (others === undefined) return;
    this.#peers.set(peer, others);
    this.#onChange();
  }

  has(peer: PeerId, address: string): boolean {
    return this.#peers.get(peer)?.some((known) => known.address === address) ?? false;
  }

  /** The latest success first. */
  addressesOf(peer: PeerId): string[] {
    return this.#peers.get(peer)?.map((known) => known.address) ?? [];
  }

  /** The latest success first. */
  peers(): PeerId[] {
    return [...this.#peers.keys()].toReversed();
  }

  entries(): BookPeer[] {
    return [...this.#peers].map(([peer, addresses]) => ({ peer, addresses }));
  }
}

/** Changes within this time share one write. */
const writeDelayMs = 1_000;

type AddressBookFileDeps = {
  readonly path: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
};

export class AddressBookFile {
  readonly book: AddressBook;
  readonly #deps: AddressBookFileDeps;
  #cancelWrite: (() => void) | undefined;
  #writing: Promise<void> = Promise.resolve();

  static async open(deps: AddressBookFileDeps): Promise<AddressBookFile> {
    return new AddressBookFile(deps, await loadAddressBook(deps));
  }

  private constructor(deps: AddressBookFileDeps, peers: readonly BookPeer[]) {
    this.#deps = deps;
    this.book = new AddressBook(peers, () => this.#writeSoon());
  }

  /** Writes pending changes. */
  async close(): Promise<void> {
    if (this.#cancelWrite !== undefined) this.#write();
    await this.#writing;
  }

  #writeSoon(): void {
    this.#cancelWrite ??= this.#deps.clock.after(writeDelayMs, () => this.#write());
  }

  #write(): void {
    this.#cancelWrite?.();
    this.#cancelWrite = undefined;
    const content = JSON.stringify({ version: 1, peers: this.book.entries() });
    this.#writing = this.#writing
      .then(() => writeCheckedFile(this.#deps.path, content))
      .catch((error: unknown) => {
        this.#deps.metrics.count("net.book_write_failed");
        this.#deps.log.warn("cannot write the address book", {
          reason: toCoterieError(error).message,
        });
      });
  }
}

async function loadAddressBook(deps: AddressBookFileDeps): Promise<BookPeer[]> {
  try {
    const size = await sizeOf(deps.path);
    if (size > netLimits.addressBookFileBytesMax) throw damaged("too large");
    checkIntact(deps.path, "BAD_FORMAT");
    const text = await readTextFile(deps.path, { code: "BAD_FORMAT" });
    return text === undefined ? [] : parseAddressBook(text);
  } catch (error) {
    await moveDamagedAside(deps, toCoterieError(error).message);
    return [];
  }
}

async function sizeOf(path: string): Promise<number> {
  const found = await stat(path).catch(() => undefined); // readTextFile reports the problem
  return found?.size ?? 0;
}

async function moveDamagedAside(deps: AddressBookFileDeps, reason: string): Promise<void> {
  const aside = `${deps.path}.damaged`;
  deps.metrics.count("net.book_damaged");
  deps.log.warn("the address book is damaged; starting with an empty one", {
    reason,
    movedTo: aside,
  });
  await rename(deps.path, aside).catch((error: unknown) => {
    deps.log.warn("cannot rename the damaged address book", {
      reason: toCoterieError(error).message,
    });
  });
}

/** Throws `BAD_FORMAT` for any text that `AddressBookFile` cannot have written. */
export function parseAddressBook(text: string): BookPeer[] {
  let content: unknown;
  try {
    content = JSON.parse(text);
  } catch {
    throw damaged("not valid JSON");
  }
  if (!isRecord(content) || content["version"] !== 1) throw damaged("unknown version");
  return parseList(content["peers"], netLimits.addressBookPeersMax, parseBookPeer);
}

function parseBookPeer(item: unknown): BookPeer {
  if (!isRecord(item) || typeof item["peer"] !== "string" || !isPeerId(item["peer"])) {
    throw damaged("invalid peer id");
  }
  const addresses = parseList(item["addresses"], netLimits.addressesPerPeerMax, parseBookAddress);
  return { peer: item["peer"], addresses };
}

function parseBookAddress(item: unknown): BookAddress {
  if (!isRecord(item)) throw damaged("invalid address");
  const { address, lastSuccessAt } = item;
  if (typeof address !== "string") throw damaged("invalid address");
  if (directAddress(address) !== address) throw damaged("invalid address");
  if (typeof lastSuccessAt !== "number" || !Number.isFinite(lastSuccessAt)) {
    throw damaged("invalid time");
  }
  return { address, lastSuccessAt };
}

function parseList<T>(value: unknown, max: number, parse: (item: unknown) => T): T[] {
  if (!Array.isArray(value) || value.length > max) throw damaged("a list is missing or too long");
  return value.map(parse);
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function damaged(reason: string): CoterieError {
  return new CoterieError("BAD_FORMAT", reason);
}

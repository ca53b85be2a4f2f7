/**
 * Keeps the child callable. It listens under a throwaway key, and leaves that key in a note for each
 * pair key. Anyone with the listening key can ask the DHT about this node, so the key is replaced
 * whenever a pair key is withdrawn. Open streams survive that.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { backoffDelayMs } from "../../core/backoff.ts";
import type { DhtAccess, DhtServer, DhtStream, UdpAddress } from "./hyperdht.ts";
import { dhtLimits } from "./limits.ts";
import type { ChildState } from "./messages.ts";
import { sealNote, subkey } from "./notes.ts";

type ListenerDeps = DhtAccess & {
  wallMs(): number;
  onStream(stream: DhtStream): void;
  onState(state: ChildState): void;
  onMoved(): void;
};

/** The latest attempt to store a note. */
type Attempt = { readonly atMs: number; readonly failures: number };
/** A listening key, and the pair keys that may have learned it. */
type Post = { readonly server: DhtServer; readonly notes: Map<string, Attempt> };

export class Listener {
  readonly #deps: ListenerDeps;
  /** The public key of the caller, by pair key. */
  #callers = new Map<string, Buffer>();
  #post: Post | undefined;
  /** Where the brokers last saw this node. */
  #outside: readonly UdpAddress[] = [];

  constructor(deps: ListenerDeps) {
    this.#deps = deps;
    // Brokers forget a server that has slept for long, but still answer its pings.
    deps.dht.on("wakeup", () => this.#post?.server.refresh());
  }

  /** True if the router takes another port for each destination. */
  get isSymmetric(): boolean {
    return new Set(this.#outside.map(({ port }) => port)).size > 1;
  }

  offer(keys: readonly string[]): void {
    const callerOf = (key: string): Buffer => this.#deps.keyPair(subkey(key, "caller")).publicKey;
    this.#callers = new Map(keys.map((key) => [key, callerOf(key)]));
    if (this.#post?.notes.keys().some((key) => !this.#callers.has(key))) this.#withdraw();
  }

  /** Does what is due, and resolves with true if more is. Calls must not overlap. */
  async maintain(): Promise<boolean> {
    if (this.#post !== undefined && !(await this.#isHeard(this.#post.server))) this.#withdraw();
    const post = this.#post ?? (await this.#listen());
    if (post === undefined) return false;
    const due = this.#dueNotes(post).slice(0, dhtLimits.notesAtOnceMax);
    await Promise.all(due.map((key) => this.#publish(post, key)));
    return post !== this.#post || this.#dueNotes(post).length > 0;
  }

  /**
   * Reports a move now, so that it does not end the child during a punch. Through a symmetric NAT,
   * the other end would go on probing for 35 s, and HyperDHT refuses further punches meanwhile.
   */
  async checkAddress(): Promise<void> {
    if (this.#post !== undefined) await this.#isHeard(this.#post.server);
  }

  async #refuses(caller: Buffer): Promise<boolean> {
    if (!this.#callers.values().some((each) => each.equals(caller))) return true;
    await Promise.race([this.checkAddress(), sleep(dhtLimits.answerDelayMsMax)]);
    return false;
  }

  #withdraw(): void {
    void this.#post?.server.close();
    this.#post = undefined;
  }

  async #listen(): Promise<Post | undefined> {
    const { dht, keyPair, onState, onStream } = this.#deps;
    const firewall = (caller: Buffer): Promise<boolean> => this.#refuses(caller);
    const server = dht.createServer({ firewall, shareLocalAddress: false }, onStream);
    await server.listen(keyPair());
    this.#post = { server, notes: new Map() };
    const isOnline = await this.#survey(server);
    if (!isOnline) this.#withdraw();
    onState(isOnline ? "online" : "unreachable");
    return this.#post;
  }

  /** HyperDHT pings the brokers too, but does not notice that they see another address. */
  async #isHeard(server: DhtServer): Promise<boolean> {
    const [seen] = await this.#askBrokers(server, 1);
    if (this.#outside.some((known) => isSame(known, seen))) return true;
    server.refresh();
    return this.#survey(server);
  }

  /** Updates the outside addresses. Resolves with false if no broker answers. */
  async #survey(server: DhtServer): Promise<boolean> {
    const seen = await this.#askBrokers(server, Infinity);
    if (seen.length === 0) return false;
    const known = this.#outside.map(({ host }) => host);
    this.#outside = seen;
    // A move ends all streams, so the word of one stranger is not enough.
    const isCertain = known.length > 1 && seen.length > 1;
    if (isCertain && !seen.some(({ host }) => known.includes(host))) this.#deps.onMoved();
    return true;
  }

  /** Resolves with the addresses at which up to `count` brokers see this node. */
  async #askBrokers({ relayAddresses }: DhtServer, count: number): Promise<UdpAddress[]> {
    const { dht } = this.#deps;
    const brokers = relayAddresses.filter((each) => !isSame(each, dht.remoteAddress()));
    const pings = await Promise.allSettled(
      brokers.slice(0, count).map((each) => dht.ping(each, { retry: true })),
    );
    return pings.flatMap((ping) => (ping.status === "fulfilled" ? ping.value.to : []));
  }

  #dueNotes({ notes }: Post): string[] {
    const { checkMs, noteRetryMsMax, republishMs } = dhtLimits;
    return [...this.#callers.keys()].filter((key) => {
      const { atMs, failures } = notes.get(key) ?? { atMs: -Infinity, failures: 0 };
      const pauseMs =
        failures === 0 ? republishMs : backoffDelayMs(failures - 1, checkMs, noteRetryMsMax);
      // The wall clock counts sleep, but may step back.
      return Math.abs(this.#deps.wallMs() - atMs) >= pauseMs;
    });
  }

  async #publish({ server, notes }: Post, key: string): Promise<void> {
    const { dht, keyPair, wallMs } = this.#deps;
    const signer = keyPair(subkey(key, "note"));
    const note = sealNote(key, { listeningKey: server.publicKey, isSymmetric: this.isSymmetric });
    notes.set(key, { atMs: wallMs(), failures: (notes.get(key)?.failures ?? 0) + 1 });
    try {
      // DHT nodes silently ignore a lower number, which the clock alone gives after a step back.
      const stored = await dht.mutableGet(signer.publicKey);
      const seq = Math.max(Math.floor(wallMs() / 1_000), (stored?.seq ?? 0) + 1);
      await dht.mutablePut(signer, note, { seq });
      notes.set(key, { atMs: wallMs(), failures: 0 });
    } catch {
      // The attempt stays on record as failed, and is repeated.
    }
  }
}

function isSame(one: UdpAddress, other: UdpAddress | null | undefined): boolean {
  return one.host === other?.host && one.port === other.port;
}

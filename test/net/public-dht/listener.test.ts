import { randomBytes } from "node:crypto";
import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { callMember } from "../../../src/net/public-dht/caller.ts";
import type { HyperDht } from "../../../src/net/public-dht/hyperdht.ts";
import { Listener } from "../../../src/net/public-dht/listener.ts";
import { openNote, subkey } from "../../../src/net/public-dht/notes.ts";

const keyPair = (seed: Buffer = randomBytes(32)) => ({ publicKey: seed });

/** A listener on a DHT in memory. `seenAt` has the host that each broker sees. */
class Bench {
  wallMs = 1_800_000_000_000;
  seenAt = ["home", "home", "home"];
  puts = 0;
  readonly events: string[] = [];
  refuses: (caller: Buffer) => Promise<boolean> = async () => true;
  readonly #stored = new Map<string, { seq: number; value: Buffer }>();
  readonly #dht: Partial<HyperDht> = {
    on: () => undefined,
    remoteAddress: () => null,
    createServer: ({ firewall }) => {
      this.refuses = firewall;
      return {
        publicKey: randomBytes(32),
        relayAddresses: this.seenAt.map((_, port) => ({ host: "broker", port })),
        listen: async () => undefined,
        refresh: () => undefined,
        close: async () => undefined,
      };
    },
    connect: () => {
      this.events.push("punch");
      const stream = new PassThrough().destroy(new Error("aborted"));
      return Object.assign(stream, { rawStream: { remoteHost: "", remotePort: 0 } });
    },
    ping: async ({ port }) => ({
      to: { host: this.seenAt[port] ?? expect.fail("timeout"), port: 1 },
    }),
    mutableGet: async (key) => this.#stored.get(key.toString("hex")) ?? null,
    mutablePut: async ({ publicKey }, value, { seq }) => {
      const name = publicKey.toString("hex");
      this.puts++;
      if (seq > (this.#stored.get(name)?.seq ?? 0)) this.#stored.set(name, { seq, value });
    },
  };
  readonly #listener = new Listener({
    dht: this.#dht as HyperDht,
    keyPair,
    wallMs: () => this.wallMs,
    onStream: () => undefined,
    onState: (state) => this.events.push(state),
    onMoved: () => this.events.push("moved"),
  });

  async offer(...keys: string[]): Promise<void> {
    this.#listener.offer(keys);
    expect(await this.#listener.maintain()).toBe(false);
  }

  async call(key: string): Promise<void> {
    await callMember({ dht: this.#dht as HyperDht, keyPair, listener: this.#listener }, [key]);
  }

  keyInNote(key: string): Buffer {
    return openNote(key, this.#stored.get(subkey(key, "note").toString("hex"))!.value)!
      .listeningKey;
  }
}

test("withdrawing a pair key replaces the listening key, also after the clock stepped back", async () => {
  const bench = new Bench();
  await bench.offer("aa", "bb");
  expect(bench.keyInNote("aa")).toEqual(bench.keyInNote("bb"));
  bench.wallMs -= 3_600_000;
  await bench.offer("aa");
  expect(bench.keyInNote("aa")).not.toEqual(bench.keyInNote("bb"));
  const refusals = ["aa", "bb"].map((key) => bench.refuses(subkey(key, "caller")));
  expect(await Promise.all(refusals)).toEqual([false, true]);
});

test("a note is stored again only after hours, or after an outage", async () => {
  const bench = new Bench();
  await bench.offer("aa");
  await bench.offer("aa");
  expect(bench.puts).toBe(1);
  bench.wallMs += 9 * 3_600_000;
  await bench.offer("aa");
  expect(bench.puts).toBe(2);
  for (const seenAt of [[], bench.seenAt]) {
    bench.seenAt = seenAt;
    await bench.offer("aa");
  }
  expect(bench.puts).toBe(3);
  expect(bench.events).toEqual(["online", "unreachable", "online"]);
});

test("it takes more than one broker to report a move", async () => {
  const bench = new Bench();
  await bench.offer();
  bench.seenAt = ["elsewhere", "home", "home"];
  await bench.offer();
  expect(bench.events).not.toContain("moved");
  bench.seenAt = ["cafe", "cafe", "cafe"];
  await bench.offer();
  expect(bench.events).toContain("moved");
});

test.each(["outbound", "inbound"])(
  "a move is reported before an %s punch begins",
  async (direction) => {
    const bench = new Bench();
    await bench.offer("aa");
    bench.seenAt = ["office", "office", "office"];
    if (direction === "outbound") await bench.call("aa");
    else if (!(await bench.refuses(subkey("aa", "caller")))) bench.events.push("punch");
    expect(bench.events).toEqual(["online", "moved", "punch"]);
  },
);

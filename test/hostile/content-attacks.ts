/** Attacks with signed and mostly well-formed batches that no honest writer would send. */
import { sha256 } from "../../src/core/identity.ts";
import { encodeBundleMessage, stateTopic } from "../../src/gossip/messages.ts";
import { mergeClasses, encodeEntry, type Entry } from "../../src/state/format/entry.ts";
import {
  type Batch,
  makeBatch,
  register,
  stampOf,
  testWriter,
  writerBytesOf,
} from "../../harness/state.ts";
import { type Attack, type Attacker, type Honest, network } from "./hostile-network.ts";
import { claim, talkTo } from "./manual-session.ts";
import { shardOf } from "../../src/state/storage/shards.ts";

export const topic = stateTopic(network);
const year = 365 * 24 * 3_600_000;

type Plan = {
  readonly entries: readonly (Entry | Uint8Array)[];
  readonly seq?: bigint;
  readonly stamp?: bigint;
  readonly namespace?: string;
  readonly writer?: Attacker["writer"];
};

const shard = shardOf("default");

export function batchOf(attacker: Attacker, { seq = 1n, stamp, ...plan }: Plan): Batch {
  const prev = seq === 1n ? {} : { prev: sha256(Uint8Array.of(1)) };
  const position = { network, seq, stamp: stamp ?? stampOf(Date.now()), ...prev };
  return makeBatch({ writer: attacker.writer, ...position, ...plan });
}

export function gossip({ net }: Attacker, victim: Honest, bundle: Uint8Array): void {
  const message = encodeBundleMessage(bundle);
  if (message !== undefined) net.gossip.force(victim.net.self, topic, message);
}

/** Sends bundles in a sync session, as a peer that has them would. */
export async function push(attacker: Attacker, victim: Honest, parts: Uint8Array[]): Promise<void> {
  await talkTo(attacker, victim, async (talk) => {
    await talk.say(claim(5, 1));
    if ((await talk.hear())?.kind !== "hello") return;
    const message = Uint8Array.of(0x61);
    await talk.say({ kind: "neg", shard, hold: false, message });
    const answer = await talk.hear();
    if (answer?.kind !== "neg" || answer.hold) return;
    await talk.say({ kind: "data", parts, more: false }, { kind: "want", shard, indexes: [] });
    await talk.hear();
    await talk.close();
  });
}

function everywhere(attacker: Attacker, batch: Batch): void {
  for (const victim of attacker.victims) gossip(attacker, victim, batch.bundle());
}

function own(attacker: Attacker, rest: string): string {
  return `${attacker.name}/${rest}`;
}

export const equivocation: Attack = {
  name: "equivocation",
  ends: "tolerated",
  async run(attacker) {
    const stamp = stampOf(Date.now());
    for (const [index, victim] of attacker.victims.entries()) {
      const say = (key: string, at: Partial<Plan>): void => {
        const entries = [register(own(attacker, key), `as told to ${index}`)];
        gossip(attacker, victim, batchOf(attacker, { entries, ...at }).bundle());
      };
      say(`seq ${index}`, { seq: 1n, stamp: stamp + BigInt(index) });
      say(`stamp ${index}`, { seq: BigInt(index) + 2n, stamp });
      say("same key", { seq: 9n, stamp });
    }
  },
};

export const badLeaf: Attack = {
  name: "a bad leaf",
  ends: "banned",
  async run(attacker) {
    for (let round = 1; round <= 6; round++) {
      const stamp = stampOf(Date.now()) + BigInt(round);
      const good = [0, 1, 2].map((index) => register(own(attacker, `${round} ${index}`), "v"));
      const bad: Entry = {
        ...register(own(attacker, "bad"), "v"),
        class: mergeClasses.perWriter,
        epoch: stamp + 1n,
      };
      const batch = batchOf(attacker, { seq: BigInt(round), stamp, entries: [...good, bad] });
      const [first, ...others] = attacker.victims;
      if (first !== undefined) gossip(attacker, first, batch.bundle());
      for (const victim of others) gossip(attacker, victim, batch.bundle([0, 2]));
    }
  },
};

export const contexts: Attack = {
  name: "contexts",
  ends: "tolerated",
  async run(attacker) {
    const nowMs = Date.now();
    const strangers = Array.from({ length: 256 }, (_, index) => testWriter(`stranger ${index}`));
    const names = strangers.map(writerBytesOf).toSorted(Buffer.compare);
    const entry = (stamp: bigint, writers: readonly Uint8Array[]): Entry => ({
      class: mergeClasses.multiValue,
      type: "multi",
      key: "contested",
      body: Uint8Array.of(1),
      context: writers.map((writer) => ({ writer, stamp: stamp - 1n })),
    });
    const me = writerBytesOf(attacker.writer);
    for (const [index, victim] of attacker.victims.entries()) {
      const stamp = stampOf(nowMs, index);
      const all = [...names.slice(0, 255), me].toSorted(Buffer.compare);
      const seq = BigInt(index + 1);
      const batch = batchOf(attacker, { seq, stamp, entries: [entry(stamp, all)] });
      gossip(attacker, victim, batch.bundle());
      const mutual = batchOf(attacker, {
        seq: seq + 50n,
        stamp: stamp + 9n,
        entries: [entry(stamp + 9n, [me])],
      });
      gossip(attacker, victim, mutual.bundle());
    }
  },
};

export const epochsAndRanges: Attack = {
  name: "epochs and ranges",
  ends: "tolerated",
  async run(attacker) {
    const nowMs = Date.now();
    for (const [index, victim] of attacker.victims.entries()) {
      const stamp = stampOf(nowMs, index);
      const body = Uint8Array.of(index);
      const entries: Entry[] = [
        { class: mergeClasses.perWriter, type: "counter", key: "count", body, epoch: stamp },
        {
          class: mergeClasses.appendOnly,
          type: "log",
          key: "log",
          body,
          range: { from: 0n, to: stamp - 1n },
        },
        { class: mergeClasses.appendOnly, type: "log", key: "log", body, epoch: stamp },
        {
          class: mergeClasses.appendOnly,
          type: "log",
          key: "log",
          body,
          range: { from: 5n, to: 5n },
        },
      ];
      gossip(
        attacker,
        victim,
        batchOf(attacker, { seq: BigInt(index + 1), stamp, entries }).bundle(),
      );
    }
  },
};

export const siblings: Attack = {
  name: "withheld siblings",
  ends: "tolerated",
  async run(attacker) {
    const entries = Array.from({ length: 30 }, (_, index) =>
      register(own(attacker, `${index}`), "v"),
    );
    const batch = batchOf(attacker, { entries });
    for (const [at, victim] of attacker.victims.entries()) {
      const some = [...entries.keys()].filter((index) => index % attacker.victims.length === at);
      gossip(attacker, victim, batch.bundle(some));
    }
  },
};

export const times: Attack = {
  name: "far future and far past",
  ends: "tolerated",
  async run(attacker) {
    let seq = 1n;
    // The entry that is five minutes ahead must stay in quarantine until the test ends, even on a busy machine.
    for (const ms of [Date.now() + 10 * year, Date.now() + 300_000, 1, 2 ** 48 - 2]) {
      const entries = [register(own(attacker, `at ${ms}`), "v"), register("contested", `${ms}`)];
      const batch = batchOf(attacker, { seq: seq++, stamp: stampOf(ms), entries });
      everywhere(attacker, batch);
      if (ms === 1) continue; // reconciliation rightly takes an old entry, which may never have been sent
      for (const victim of attacker.victims) await push(attacker, victim, [batch.bundle()]);
    }
  },
};

export const grinding: Attack = {
  name: "ground hashes",
  ends: "tolerated",
  async run(attacker) {
    const stamp = stampOf(Date.now());
    const entries: Entry[] = [];
    for (let tries = 0; entries.length < 12 && tries < 20_000; tries++) {
      const entry = register(own(attacker, `${tries}`), "v");
      const probe = batchOf(attacker, { stamp, entries: [entry] });
      if (probe.leaves[0]![0] === 0) entries.push(entry);
    }
    everywhere(attacker, batchOf(attacker, { stamp, entries }));
  },
};

export const wrongPaths: Attack = {
  name: "wrong paths",
  ends: "banned",
  async run(attacker) {
    const entries = Array.from({ length: 20 }, (_, index) =>
      register(own(attacker, `${index}`), "v"),
    );
    const batch = batchOf(attacker, { entries });
    for (let index = 0; index < 5; index++) {
      const bundle = batch.bundle([index]);
      bundle[bundle.length - 5]! ^= 1;
      for (const victim of attacker.victims) gossip(attacker, victim, bundle);
    }
  },
};

export const replay: Attack = {
  name: "replay of superseded entries",
  ends: "tolerated",
  async run(attacker, stop) {
    const at = (ms: number, seq: bigint): Batch =>
      batchOf(attacker, {
        seq,
        stamp: stampOf(ms),
        entries: [register(own(attacker, "k"), `${seq}`)],
      });
    const [old, fresh] = [at(Date.now() - 5_000, 1n), at(Date.now(), 2n)];
    everywhere(attacker, fresh);
    for (let round = 0; round < 10 && !stop.aborted; round++) {
      for (const victim of attacker.victims) await push(attacker, victim, [old.bundle()]);
    }
  },
};

/** Deletes keys that never existed. Each deletion is stored, so their number is the attack. */
export function tombstones(count: number): Attack {
  return {
    name: "tombstones",
    ends: "tolerated",
    async run(attacker) {
      for (let seq = 1; seq <= count / 128; seq++) {
        const keys = Array.from({ length: 128 }, (_, index) => own(attacker, `${seq} ${index}`));
        const entries = keys.map((key) => register(key));
        const victim = attacker.victims[seq % attacker.victims.length]!;
        gossip(attacker, victim, batchOf(attacker, { seq: BigInt(seq), entries }).bundle());
        await new Promise(setImmediate);
      }
    },
  };
}

/** Signs each batch with a new key that nobody admitted. */
export function mintedAuthors(count: number): Attack {
  return {
    name: "minted authors",
    ends: "tolerated",
    async run(attacker) {
      for (let index = 0; index < count; index++) {
        const writer = testWriter(`${attacker.name} minted ${index}`);
        const batch = batchOf(attacker, {
          writer,
          entries: [register(`minted ${index % 50}`, "v")],
        });
        gossip(attacker, attacker.victims[0]!, batch.bundle());
        if (index % 16 === 0) await new Promise(setImmediate);
      }
    },
  };
}

export const stolenCard: Attack = {
  name: "another member's metadata",
  ends: "banned",
  async run(attacker) {
    const [victim] = attacker.victims;
    const key = `members/${victim!.identity.peer}`;
    for (let seq = 1n; seq <= 5n; seq++) {
      const entries = [register(key, `{"name":"mine now","version":"1","left":true}`)];
      const batch = batchOf(attacker, { seq, namespace: "sys", entries });
      const message = encodeBundleMessage(batch.bundle())!;
      for (const { net } of attacker.victims) attacker.net.gossip.force(net.self, topic, message);
    }
  },
};

/** Sends entries that cannot be decoded. */
export const junkEntries: Attack = {
  name: "junk for entries",
  ends: "banned",
  async run(attacker) {
    for (let seq = 1n; seq <= 5n; seq++) {
      const junk = encodeEntry(register(own(attacker, "k"), "v")).subarray(1);
      everywhere(attacker, batchOf(attacker, { seq, entries: [junk] }));
    }
  },
};

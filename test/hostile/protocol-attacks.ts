/** Peers that break the protocol, or keep to it and give nothing. */
import { concatBytes } from "../../src/core/codec.ts";
import { sha256 } from "../../src/core/identity.ts";
import { encodeBatchAnnouncement } from "../../src/gossip/messages.ts";
import { splitBatch } from "../../src/state/format/bundle.ts";
import { MessageWriter } from "../../src/reconciliation/negentropy.ts";
import { endBound, startBound } from "../../src/state/storage/tables.ts";
import { register } from "../../harness/state.ts";
import { batchOf, topic } from "./content-attacks.ts";
import type { Attack, Attacker } from "./hostile-network.ts";
import { answerWith, claim, type Talk, talkTo } from "./manual-session.ts";
import { shardOf } from "../../src/state/storage/shards.ts";

function listing(seed: number): Uint8Array {
  const message = new MessageWriter();
  const ids = Array.from({ length: 40 }, (_, index) => sha256(Uint8Array.of(seed, index)));
  message.ids(startBound, endBound, ids);
  return message.finish();
}

function pause(ms: number, stop: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    stop.addEventListener("abort", () => (clearTimeout(timer), resolve()), { once: true });
  });
}

/** Claims digests that it does not have, lists ids that are none, and ends every transfer without one entry. */
export const emptyClaims: Attack = {
  name: "empty claims",
  ends: "tolerated",
  answer(attacker) {
    answerWith(attacker, async (talk) => {
      const seed = Math.floor(attacker.random() * 255);
      for (;;) {
        const frame = await talk.hear();
        if (frame === undefined || frame.kind === "close") return;
        await lie(talk, frame.kind, seed, attacker.net.clock.wallMs());
      }
    });
  },
  async run(attacker, stop) {
    while (!stop.aborted && attacker.net.connected().length > 0) {
      for (const victim of attacker.victims) {
        await talkTo(attacker, victim, async (talk) => {
          const root = sha256(Uint8Array.of(Math.floor(attacker.random() * 255))).subarray(0, 16);
          await talk.say({ kind: "rootChanged", asOfMs: Date.now() - 2_000, root });
          await talk.close();
        });
      }
      await pause(50, stop);
    }
  },
};

async function lie(talk: Talk, asked: string, seed: number, wallMs: number): Promise<void> {
  const shard = shardOf("default");
  const digest = { count: 1_000_000, fingerprint: new Uint8Array(16).fill(seed) };
  if (asked === "hello") await talk.say(claim(60, seed, wallMs));
  else if (asked === "neg") {
    await talk.say({ kind: "neg", shard, hold: false, message: listing(seed) });
  } else if (asked === "want") {
    await talk.say({ kind: "end", shard, digest, handled: 40, next: undefined });
  }
}

function announceBatch(attacker: Attacker, round: number): void {
  const entries = Array.from({ length: 60 }, (_, index) =>
    register(`${attacker.name} ${index}`, "v"),
  );
  const batch = batchOf(attacker, { seq: BigInt(round), entries });
  const { head, body } = splitBatch(batch.bundle());
  const message = encodeBatchAnnouncement({ head, size: body.length, hash: sha256(body) });
  for (const { net } of attacker.victims) attacker.net.gossip.force(net.self, topic, message);
}

export const wrongBodies: Attack = {
  name: "wrong bodies",
  ends: "banned",
  answer(attacker) {
    const wrong = concatBytes(Uint8Array.of(2), sha256(Uint8Array.of(7)));
    attacker.net.answerPulls(() => [wrong]);
  },
  /** The other attackers share the event loop, and can hold an answer up until the victim has stopped waiting for it. */
  async run(attacker, stop) {
    for (let round = 1; !stop.aborted && attacker.net.connected().length > 0; round++) {
      announceBatch(attacker, round);
      await pause(1_000, stop);
    }
  },
};

export const silence: Attack = {
  name: "silence",
  ends: "tolerated",
  answer({ net }) {
    net.onSync(() => {});
    net.onPull(() => {});
  },
  async run(attacker, stop) {
    let round = 0;
    while (!stop.aborted && attacker.net.connected().length > 0) {
      for (const victim of attacker.victims) {
        await talkTo(attacker, victim, (talk) => talk.say(claim(60, 1)));
      }
      announceBatch(attacker, ++round);
      await pause(100, stop);
    }
  },
};

export const slowness: Attack = {
  name: "slowness",
  ends: "tolerated",
  answer(attacker) {
    answerWith(attacker, async (talk) => {
      for (;;) {
        const frame = await talk.hear();
        if (frame === undefined) return;
        await pause(900, AbortSignal.timeout(20_000));
        await lie(talk, frame.kind, 9, Date.now());
      }
    });
  },
  async run() {},
};

export const unasked: Attack = {
  name: "what nobody asked for",
  ends: "banned",
  async run(attacker, stop) {
    const bundle = batchOf(attacker, { entries: [register(attacker.name, "v")] }).bundle();
    while (!stop.aborted && attacker.net.connected().length > 0) {
      for (const victim of attacker.victims) {
        await talkTo(attacker, victim, async (talk) => {
          await talk.say(claim(5, 1));
          await talk.hear();
          await talk.say({ kind: "data", parts: [bundle], more: false });
          await talk.hear();
        });
      }
      await pause(10, stop);
    }
  },
};

export const garbage: Attack = {
  name: "garbage",
  ends: "banned",
  answer(attacker) {
    answerWith(attacker, (talk) => talk.sayBytes(Uint8Array.of(99, 1, 2, 3)));
  },
  async run(attacker) {
    for (const victim of attacker.victims) {
      await talkTo(attacker, victim, (talk) => talk.sayBytes(new Uint8Array(500).fill(0xff)));
    }
  },
};

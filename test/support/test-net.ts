/** The simulator's network for tests that connect nodes by hand, and look at what these gossip. */
import { Prng } from "../../sim/engine/prng.ts";
import { Connection } from "../../sim/transport/sim-connection.ts";
import { SimNet } from "../../sim/transport/sim-net.ts";
import { Trace } from "../../sim/engine/trace.ts";
import { ProcessClock, type Time } from "../../sim/engine/virtual-clock.ts";
import { Wires } from "../../sim/transport/wires.ts";
import type {
  FrameChannel,
  MessageValidator,
  PeerId,
  PubSub,
  ValidationResult,
} from "../../src/core/ports.ts";
import { systemClock } from "../../src/host/system.ts";

type Surroundings = { readonly time: Time; readonly delayMs: number; wallMs(): number };

/** For tests that also use sockets or disks, or measure time. */
const realTime: Time = {
  get nowMs() {
    return systemClock.monotonicMs();
  },
  at: (atMs, run) => systemClock.after(atMs - systemClock.monotonicMs(), run),
  after: (delayMs, run) => systemClock.after(delayMs, run),
};

export class TestNet extends SimNet {
  readonly pubsub: PubSub;
  /** Without news of members. */
  readonly published: { readonly topic: string; readonly data: Uint8Array }[] = [];
  readonly verdicts: ValidationResult[] = [];
  /** For how long each peer was banned last. */
  readonly banned: ReadonlyMap<PeerId, number>;
  #receive: MessageValidator = () => "ignore";

  constructor(
    self: PeerId,
    { time, delayMs, wallMs }: Surroundings = { time: realTime, delayMs: 0, wallMs: Date.now },
  ) {
    const prng = new Prng(1).fork(self);
    const banned = new Map<PeerId, number>();
    super({
      self,
      prng,
      name: self,
      clock: new ProcessClock(time, wallMs),
      internet: { wires: new Wires(time, prng, new Trace(), delayMs), listening: new Map() },
      banned: (peer, forMs) => banned.set(peer, forMs),
    });
    this.banned = banned;
    const { gossip } = this;
    gossip.onMessage(async (...message) => {
      const verdict = await this.#receive(...message);
      this.verdicts.push(verdict);
      return verdict;
    });
    this.pubsub = {
      subscribe: (topic) => gossip.subscribe(topic),
      meshPeers: (topic) => gossip.meshPeers(topic),
      countRecipients: (topic) => gossip.countRecipients(topic),
      topics: () => gossip.topics(),
      onMessage: (receive) => (this.#receive = receive),
      publish: (topic, data, reach) => {
        if (!topic.endsWith("/members")) this.published.push({ topic, data });
        return gossip.publish(topic, data, reach);
      },
    };
  }

  override netOf(peer: PeerId): SimNet | undefined {
    return this.to(peer)?.other.owner;
  }

  /** Opens both ends at once, unless one has banned the other. */
  connect(other: TestNet): void {
    if (this.isBanned(other.self) || other.isBanned(this.self)) return;
    const here = Connection.pair(this, other);
    here.open();
    here.other.open();
  }

  disconnect(other: TestNet): void {
    for (const end of [this.to(other.self), other.to(this.self)]) end?.vanish("the test cut it");
  }

  /** What the node says of a message, whether or not it was here before. */
  deliver(topic: string, data: Uint8Array, from: PeerId): ReturnType<MessageValidator> {
    return this.#receive(topic, data.slice(), from, () => [from]);
  }

  /** Answers every question of a pull with the frames that are given for it. */
  answerPulls(answer: (hash: Uint8Array) => readonly Uint8Array[]): void {
    const serve = async (channel: FrameChannel): Promise<void> => {
      for await (const hash of channel.frames)
        for (const frame of answer(hash)) await channel.send(frame);
    };
    // The node that asked may cut the stream off.
    this.onPull((channel) => void serve(channel).catch(() => undefined));
  }
}

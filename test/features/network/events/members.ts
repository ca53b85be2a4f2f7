/** Members with events, in virtual time. */
import { seededRandom } from "../../../../harness/seeded-random.ts";
import { encodeUtf8 } from "../../../../src/core/codec.ts";
import type { ValidationResult } from "../../../../src/core/ports.ts";
import { unpack } from "../../../../src/features/network/events/bundle.ts";
import {
  eventsTopic,
  type UserEvent,
  verifyUserEvent,
} from "../../../../src/features/network/events/event.ts";
import { type EventMessage, eventMessage } from "../../../../src/features/network/events/routes.ts";
import { UserEvents } from "../../../../src/features/network/events/user-events.ts";
import { network, startNode, type TestNode, until } from "../../../support/test-node.ts";

const topic = "t";
let runs = 0;

export type Member = TestNode & {
  events: UserEvents;
  /** What a subscriber has got since the member first started. */
  readonly heard: EventMessage[];
  /** How long the subscriber pauses after each page. */
  pauseMs: number;
  publish(text: string, signal?: AbortSignal): Promise<number>;
  /** The messages that it has sent, each with the texts of its events. */
  sent(): string[][];
  restart(): Promise<void>;
};

/** A member whose `version` is 0.9.0 relays bundles and ignores them, as test/releases/events.slow.test.ts shows that release to do. */
export async function startMember(
  name: string,
  { version = "0.10.0", untrusted = [] as readonly string[] } = {},
): Promise<Member> {
  const base = startNode(name);
  const heard: EventMessage[] = [];
  const roster = {
    isMember: () => true,
    isUntrusted: (peer: string) => untrusted.includes(peer),
    standingOf: () => undefined,
  };
  const verify = (bytes: Uint8Array) =>
    (verifyUserEvent(bytes, network, base.clock.wallMs()) as { event: UserEvent }).event;
  let receive = (bytes: Uint8Array, _from: string): ValidationResult => {
    const event = verify(bytes);
    if (event.topic === topic) heard.push(eventMessage(event));
    return "accept";
  };
  base.node.subscribe(eventsTopic(network), (bytes, from) => receive(bytes, from));
  base.node.subscribe = (_topic, next) => {
    if (version !== "0.9.0") receive = next as typeof receive;
  };
  const read = async (events: UserEvents): Promise<void> => {
    for await (const page of events.subscribe(topic, new AbortController().signal)) {
      heard.push(...page.map(eventMessage));
      if (member.pauseMs > 0) await base.clock.sleep(member.pauseMs);
    }
  };
  const start = (): UserEvents => {
    const keys = { id: network, name: "home", secret: network, epoch: 1 };
    const random = seededRandom(++runs);
    const events = new UserEvents({ ...base, random, network: keys, admission: { roster } });
    void read(events);
    return events;
  };
  const member: Member = {
    ...base,
    events: start(),
    heard,
    pauseMs: 0,
    publish: (text, signal) => member.events.publish(topic, encodeUtf8(text), signal),
    sent: () =>
      base.net.published
        .filter((message) => message.topic === eventsTopic(network))
        .map(({ data }) => unpack(verify(data)).map((event) => eventMessage(event).data!)),
    async restart() {
      await member.events.stop();
      member.events = start();
    },
  };
  await base.node.membership.join(name, version, {});
  return member;
}

/** Connects two members, and waits until each knows that the other is up. */
export async function link(one: Member, other: Member): Promise<void> {
  one.net.connect(other.net);
  await until(() => knows(one, other) && knows(other, one));
}

export function knows({ members }: Member, { identity: { peer } }: Member): boolean {
  return members.metadata(peer) !== undefined && !members.isDown(peer);
}

export const textsOf = ({ heard }: Member): string[] => heard.map(({ data }) => data!);

export const numbers = (count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${at}`);

/** Probes of gossip. Other members may forward it, as they do in normal use. */
import { setTimeout as delay } from "node:timers/promises";
import { type Direction, freshToken, retry } from "./probe.ts";

const ns = "default";
const publishEveryMs = 300;
/** An older put has probably missed gossip, and is not worth a trace. */
const arrivalMsMax = 4_000;
const traceMsMax = 60_000;

/** Events are delivered at most once, so the sender publishes until one arrives. */
export function probeEvent({ from, to }: Direction, deadline: AbortSignal): Promise<number> {
  const topic = freshToken();
  const receive = async (signal: AbortSignal): Promise<number> => {
    for await (const event of to.client.stream("GET /v1/events/{topic}", { topic, signal })) {
      if (event.author === from.node.peerId) return performance.now();
    }
    throw new Error("the subscription ended");
  };
  let arrival: Promise<number> | undefined;
  return retry("no event arrived", deadline, async (signal) => {
    arrival ??= receive(deadline).catch((error: unknown) => {
      arrival = undefined;
      throw error;
    });
    const publish = async (): Promise<never> => {
      const event = { topic, type: "text/plain", body: topic, signal };
      const { peers } = await from.client.request("POST /v1/events/{topic}", event);
      await delay(publishEveryMs, undefined, { signal });
      throw new Error(`the last one was sent to ${peers} peers`);
    };
    return Promise.race([arrival, publish()]);
  });
}

/**
 * Keeps putting until the receiver's trace says that a put came by gossip. A trace is costly and waits for absent members, so only one
 * runs at a time, and the time of the last one does not count.
 */
export async function probePut(direction: Direction, deadline: AbortSignal): Promise<number> {
  let failure = "no put arrived";
  for (;;) {
    const key = await retry(failure, deadline, (signal) => deliverPut(direction, signal));
    const arrivedAtMs = performance.now();
    const { client, node } = direction.to;
    const { members } = await client.request("GET /v1/trace/{ns}/{key}", {
      ns,
      key,
      timeoutMs: traceMsMax,
    });
    const via = members.find(({ peerId }) => peerId === node.peerId)?.via;
    if (via === "gossip") return arrivedAtMs;
    failure = `no put arrived by gossip, but one by ${via ?? "an unknown way"}`;
  }
}

/** Puts a new key, and resolves with it when the receiver has it. */
async function deliverPut({ from, to }: Direction, signal: AbortSignal): Promise<string> {
  const key = freshToken();
  const entry = { ns, key, signal };
  await from.client.request("PUT /v1/kv/{ns}/{key}", { ...entry, type: "text/plain", body: key });
  const patience = AbortSignal.any([signal, AbortSignal.timeout(arrivalMsMax)]);
  await retry("the last one is missing", patience, () =>
    to.client.request("GET /v1/kv/{ns}/{key}", entry),
  );
  return key;
}

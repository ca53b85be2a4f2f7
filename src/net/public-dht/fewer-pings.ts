import { setBounded } from "../../core/bounded-map.ts";
import type { HyperDht } from "./hyperdht.ts";

/** Each broker is then pinged every 9 s, which keeps the router's mapping open. */
const answerValidMs = 8_000;
const answersMax = 16;

/**
 * HyperDHT 6.37 pings its brokers every 3 s, which is half of its idle traffic, and has no option
 * for that. This repeats a recent answer instead. A ping with options is always sent.
 */
export function thinOutPings(dht: HyperDht): void {
  const ping = dht.ping.bind(dht);
  const answers = new Map<string, { atMs: number; answer: Awaited<ReturnType<typeof ping>> }>();
  dht.ping = async (node, options) => {
    if (options !== undefined) return ping(node, options);
    const name = `${node.host}:${node.port}`;
    const last = answers.get(name);
    if (last !== undefined && performance.now() - last.atMs < answerValidMs) return last.answer;
    const answer = await ping(node);
    setBounded(answers, name, { atMs: performance.now(), answer }, answersMax);
    return answer;
  };
}

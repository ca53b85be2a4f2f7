/**
 * A replicated program with its own client: `node verdict-program.ts KIND [HABIT]`.
 *
 * - `deadlock`: node 0 has a register, and the others forward to it. They never answer again after one failed forward.
 * - `set`: a correct grow-only set, which sends its whole state every 3 seconds.
 * - `alone`: a register that never replicates.
 */
import { appendFileSync } from "node:fs";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

type Request = { f: string; value: unknown };

const [kind, habit = ""] = process.argv.slice(2);
const { COTERIE_INDEX, COTERIE_PEERS, COTERIE_PORT, COTERIE_HISTORY } = process.env;
const index = Number(COTERIE_INDEX);
const peers = COTERIE_PEERS!.split(",");
const elements = new Set();
let register: unknown = null;
let name = index;
let forwarding: "never worked" | "works" | "stuck" = "never worked";

function apply({ f, value }: Request) {
  if (f === "write") register = value;
  if (f === "add") for (const element of [value].flat()) elements.add(element);
  return kind === "set" ? [...elements] : register;
}

async function ask(peer: string, request: Request) {
  const options = { method: "POST", body: JSON.stringify(request) };
  return (await fetch(`http://${peer}`, { ...options, signal: AbortSignal.timeout(500) })).json();
}

async function serve(request: Request): Promise<unknown> {
  if (kind !== "deadlock" || index === 0) return apply(request);
  if (forwarding === "stuck") return new Promise(() => undefined);
  try {
    const answer = await ask(peers[0]!, request);
    forwarding = "works";
    return answer;
  } catch (error) {
    if (forwarding === "never worked") throw error;
    forwarding = "stuck";
    return serve(request);
  }
}

function record(type: string, f: string, value: unknown) {
  appendFileSync(COTERIE_HISTORY!, `${JSON.stringify({ process: name, type, f, value })}\n`);
}

async function operate(f: string, value: number | null = null) {
  record("invoke", f, value);
  const timeoutMs = { "no-timeout": 1e9, "long-timeout": 15_000 }[habit] ?? 1_000;
  const answered = serve({ f, value }).then((answer) => ({ answer }));
  const result = await Promise.race([answered.catch(() => undefined), sleep(timeoutMs)]);
  record(result ? "ok" : "info", f, result && f === "read" ? result.answer : value);
  if (!result && habit === "new-names") name += peers.length;
}

createServer((request, response) => {
  json(request).then(
    (body) => response.end(JSON.stringify(apply(body as Request))),
    () => response.destroy(),
  );
}).listen(Number(COTERIE_PORT));

if (kind === "set") {
  const send = (peer: string) =>
    ask(peer, { f: "add", value: [...elements] }).catch(() => undefined);
  for (const peer of peers) setInterval(() => void send(peer), 3_000);
}

for (let value = index; ; value += peers.length) {
  await operate(kind === "set" ? "add" : "write", value);
  await operate("read");
  await sleep(100);
}

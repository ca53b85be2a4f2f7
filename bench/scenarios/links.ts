/** Measures what shaping costs ten programs in network namespaces: five send to the other five, one pair alone and all at once. */
import { loadavg } from "node:os";
import { join } from "node:path";
import { testnet } from "../../testnet/index.ts";

const program = `'${process.execPath}' '${join(import.meta.dirname, "links-traffic.ts")}'`;
const pairs = [0, 1, 2, 3, 4];

type Traffic = {
  readonly medianMs: number;
  readonly p99Ms: number;
  readonly mbitPerSecond: number;
};

await using net = await testnet({ nodes: 10, program });

async function send(from: number): Promise<Traffic> {
  const { stdout, stderr } = await net.exec(from, `${program} ${net.addresses[from + 5]}`);
  if (stdout === "") throw new Error(stderr);
  return JSON.parse(stdout) as Traffic;
}

function print(what: string, traffic: readonly Traffic[]): void {
  const average = (of: (each: Traffic) => number): string =>
    (traffic.reduce((sum, each) => sum + of(each), 0) / traffic.length).toFixed(2);
  const total = traffic.reduce((sum, { mbitPerSecond }) => sum + mbitPerSecond, 0);
  process.stdout.write(
    `${what}: round trip ${average((each) => each.medianMs)} ms, p99 ${average((each) => each.p99Ms)} ms; ` +
      `${total.toFixed(0)} Mbit/s in all (load ${loadavg()[0]?.toFixed(1)})\n`,
  );
}

for (const [links, shape] of [
  ["not shaped"],
  ["shaped without limits", { rate: "100gbit" }],
  ["latency 20 ms", { latency: "20ms" }],
] as const) {
  if (shape !== undefined) await net.link("0-4", "5-9", shape);
  print(`${links}, one pair`, [await send(0)]);
  print(`${links}, five pairs`, await Promise.all(pairs.map(send)));
}

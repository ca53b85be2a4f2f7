/** Changes the interfaces under mDNS as the argument says. Runs in a network namespace of its own, and throws if mDNS misses one. */
import { deepStrictEqual } from "node:assert";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import multicastDns from "multicast-dns";
import { identityFromSeed } from "../../../src/core/identity.ts";
import { encodeAnswer, Mdns, mdnsKey } from "../../../src/net/discovery/mdns.ts";
import { systemClock, systemRandom } from "../../../src/host/system.ts";
import { silentLog } from "../../../harness/silent-log.ts";

const [scenario = ""] = process.argv.slice(2);
const found = new Set<string>();
let runTimer = (): void => {};

const id = new Uint8Array(32);
const network = { id, name: "home", secret: id, epoch: 1 };

function createMdns(): Mdns {
  const after = (_delayMs: number, run: () => void): (() => void) => {
    runTimer = run;
    return () => {};
  };
  return new Mdns({
    network,
    self: identityFromSeed(systemRandom.bytes(32)).peer,
    clock: { ...systemClock, after },
    random: systemRandom,
    log: silentLog,
    addresses: () => [],
    onPeer: (peer) => found.add(peer.id.toString()),
    shouldQueryMdns: () => !["quiet", "notified", "merged"].includes(scenario),
  });
}

async function until(what: string, condition: () => boolean): Promise<void> {
  const deadlineMs = performance.now() + 10_000;
  while (!condition()) {
    if (performance.now() > deadlineMs) throw new Error(`not in time: ${what}`);
    await sleep(5);
  }
}

function ip(...commands: string[]): void {
  execFileSync("ip", ["-batch", "-"], { input: commands.join("\n") });
}

async function addLink(index: number): Promise<void> {
  const name = `lan${index}`;
  ip(
    `link add ${name} address 02:00:00:00:00:01 type veth peer name far${index}`,
    `link set far${index} addrgenmode none`,
    `link set ${name} addrgenmode none`,
    `address add 10.0.${index}.2/24 dev ${name}`,
    `address add fd00:${index}::2/64 dev ${name} nodad`,
    `link set far${index} up`,
    `link set ${name} up`,
  );
  await until(`${name} is up`, () => name in networkInterfaces());
  await nextTurn(); // A real timer fires in a later turn too, when the interfaces are read again.
}

/** Waits until the kernel lists the groups of both families on the interface. */
async function untilJoined(index: number): Promise<void> {
  const groups = {
    igmp: new RegExp(`\\tlan${index} .*\\n(?:\\t.*\\n)*\\t+FB0000E0`),
    igmp6: new RegExp(` lan${index} +ff020+fb `),
  };
  for (const [file, group] of Object.entries(groups)) {
    await until(`${file} on lan${index}`, () =>
      group.test(readFileSync(`/proc/net/${file}`, "utf8")),
    );
  }
}

async function comeAndGo(indexes: readonly number[]): Promise<void> {
  for (const index of indexes) {
    await addLink(index);
    runTimer();
    await untilJoined(index);
    ip(`link delete lan${index}`);
  }
}

const mdns = createMdns();
const many = Array.from({ length: 22 }, (_, index) => index);
const scenarios: Record<string, () => Promise<void>> = {
  churn: () => comeAndGo(many),
  returning: () => comeAndGo(many.map(() => 0)),
  quiet: () => comeAndGo([0]),
  async merged() {
    const reflector = multicastDns({ interface: "127.0.0.1", bind: "0.0.0.0" });
    const printer = { name: "printer.local", type: "TXT" as const };
    const names = ["a", "b", "c"].map((digit) => `${digit.repeat(32)}._coterie._udp.local`);
    const peers = [1, 2].map((byte) => identityFromSeed(new Uint8Array(32).fill(byte)).peer);
    const answered: string[] = [];
    reflector.on("response", ({ answers = [] }) => answered.push(answers[0]!.name));
    reflector.on("query", ({ questions = [] }) => {
      const { name } = questions[0]!;
      if (name === printer.name) return;
      const answers = peers.map((peer) => {
        const data = Buffer.from(encodeAnswer(mdnsKey(network), name, peer, []));
        return { ...printer, name, data };
      });
      reflector.respond([{ ...printer, data: "ready" }, ...answers]);
    });
    await once(reflector, "ready");
    // The node asks only once. If it asked again before its first question came back, it would answer that too.
    mdns.onNetworkChanged();
    await until("both members are found", () => found.size === 2);
    // The second packet repeats the questions of the first, as when it arrives on two interfaces.
    for (const asked of [names.slice(0, 2), names])
      reflector.query([printer, ...asked.map((name) => ({ ...printer, name }))]);
    await until("the last question is answered", () => answered.includes(names[2]!));
    deepStrictEqual(
      answered.filter((name) => name !== printer.name),
      names,
    );
    reflector.destroy();
  },
  async many() {
    for (const index of many) await addLink(index);
    runTimer();
    for (const index of many) await untilJoined(index);
  },
  async notified() {
    await addLink(0);
    const other = createMdns();
    await other.start();
    await untilJoined(0);
    mdns.onNetworkChanged();
    await until("the other member is found", () => found.size === 1);
    other.stop();
  },
};
await mdns.start();
await nextTurn();
await scenarios[scenario]!();
mdns.stop();
console.log("passed");

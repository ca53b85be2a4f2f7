/** Events of a laptop's day that release 0.3.0 does not survive. */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { runWithInput } from "../../testnet/lab/netns/namespaces.ts";
import type { RoamingNet } from "../../harness/roaming/roaming-net.ts";
import { pathOf } from "../../harness/roaming/verify.ts";
import { hostIp } from "../../harness/roaming/world.ts";
import { echoServiceOf } from "../../testnet/judge/traffic/pair-probes.ts";
import {
  checkMs,
  expectWorking,
  needsRouters,
  startWorkingGroup,
  veryPatient,
} from "./roaming-of-test.ts";
import { places, serverAndLaptops } from "../../harness/roaming/worlds.ts";

const server = 0;
const desk = 1;
const laptop = 2;

beforeEach(needsRouters);

test("gossip goes on when one of two members gets a new address", veryPatient, async () => {
  const net = await startWorkingGroup(serverAndLaptops("server", "cloud"));
  await net.take({ kind: "new-address", member: desk });
  await expectWorking(net);
});

test("a server relays although a router forwards port 443 to it", veryPatient, async () => {
  const net = await startWorkingGroup(serverAndLaptops("forwarded", "home", "cafe"));
  expect(await path(net, desk, laptop)).toBe("relayed");
});

test("a server relays through ssh -R, also after the tunnel restarts", veryPatient, async () => {
  const net = await startWorkingGroup(serverAndLaptops("tunnelled", "home", "cafe"));
  await net.take({ kind: "tunnel-restart" });
  await expectWorking(net);
  expect(await path(net, desk, laptop)).toBe("relayed");
});

test("an IPv4 server keeps relaying after it dials a member over IPv6", veryPatient, async () => {
  // The members start with public addresses, since relayed ones saved before the restart would hide a refusal to relay.
  const net = await startWorkingGroup(serverAndLaptops("ipv4-server", "cloud", "cloud"));
  await net.take({ kind: "kill", member: server });
  await net.take({ kind: "move", member: desk, place: places.dualStack });
  // Without this route, the desk might redial over IPv4 before the server dials it.
  const route = `route add blackhole ${hostIp(net.world, net.world.members[server]!.at)}\n`;
  await runWithInput([...net.wiring.within(desk), "ip", "-batch", "-"], route, process.env);
  await net.take({ kind: "start", member: server });
  await expect.poll(() => path(net, server, desk), { timeout: checkMs }).toBe("direct");
  await net.take({ kind: "move", member: laptop, place: places.cafe });
  await expectWorking(net);
  expect(await path(net, desk, laptop)).toBe("relayed");
});

test("two machines on one LAN go direct again after a block", veryPatient, async () => {
  const net = await startWorkingGroup(serverAndLaptops("server", "home", "home"));
  const pair = { a: desk, b: laptop };
  await net.take({ kind: "block", pair });
  await expectWorking(net);
  expect(await path(net, desk, laptop)).toBe("relayed");
  await net.take({ kind: "unblock", pair });
  await expectWorking(net);
});

test(
  "a session through a forward survives three seconds without carrier",
  veryPatient,
  async () => {
    const net = await startWorkingGroup(serverAndLaptops("server", "home"));
    const echo = await openSession(net, desk, server);
    expect(await echo("before")).toBe("before");
    await net.take({ kind: "carrier-loss", member: desk });
    await expectWorking(net);
    expect(await echo("after")).toBe("after");
  },
);

test(
  "the desk uses the relayed connection of a laptop that has left home",
  veryPatient,
  async () => {
    const net = await startWorkingGroup(serverAndLaptops("server", "home", "home"));
    await net.take({ kind: "move", member: laptop, place: places.cafe });
    await expect.poll(() => path(net, laptop, desk), { timeout: checkMs }).toBe("relayed");
    // The desk still has the dead direct connection at this point.
    const answer = await net
      .member(desk)
      .client.request("POST /v1/ping", { json: { member: `node-${laptop}` } });
    expect(answer.path).toBe("relayed");
    await expectWorking(net);
  },
);

function path(net: RoamingNet, from: number, to: number): Promise<string> {
  return pathOf({ from: net.member(from), to: net.member(to) });
}

/** Opens one TCP connection through a forward to an echo service. The result sends a line, and resolves with the answer. */
async function openSession(
  net: RoamingNet,
  from: number,
  to: number,
): Promise<(line: string) => Promise<string>> {
  const forward = { name: echoServiceOf(net.member(to)), json: { listen: "127.0.0.1:7000" } };
  await net.member(from).client.request("POST /v1/services/{name}/forwards", forward);
  const script =
    'process.stdin.pipe(net.connect(7000, "127.0.0.1").on("close", () => process.exit())).pipe(process.stdout)';
  const [program, ...words] = [...net.wiring.within(from), process.execPath, "-e", script];
  const client = spawn(program, words, { stdio: ["pipe", "pipe", "ignore"] });
  onTestFinished(() => void client.kill());
  client.stdin.on("error", () => undefined);
  const answers = createInterface({ input: client.stdout })[Symbol.asyncIterator]();
  return async (line) => {
    client.stdin.write(`${line}\n`);
    const answer = await answers.next();
    return answer.done === true ? "the session has ended" : answer.value;
  };
}

/** Daemons with default settings on machines with many, few or changing addresses. None has a default route. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import {
  enterNamespaceWords,
  holdNamespaces,
  toolEnvironment,
} from "../../testnet/lab/netns/namespaces.ts";
import { coterieJson } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { connected, joining } from "../../harness/daemon-pair.ts";
import type { DaemonProcess } from "../../harness/daemon-process.ts";
import { namespacesRefusal } from "../support/namespaces.ts";
import { skipAllFor } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { Testnet } from "../support/testnet.ts";

skipAllFor(await namespacesRefusal());

/** Two machines on one LAN, without addresses. They share a hosts file. */
async function startMachines() {
  const folder = temporaryFolder();
  const holder = await holdNamespaces(2, process.env);
  onTestFinished(async () => void (await holder.stop()));
  const hosts = join(folder, "hosts");
  writeFileSync(hosts, "");
  const withHosts = [
    "unshare",
    "-m",
    "sh",
    "-c",
    'mount --bind "$0" /etc/hosts && exec "$@"',
    hosts,
  ];
  const machine = (index: number) => {
    const through = [...enterNamespaceWords(holder.process.pid, index), ...withHosts];
    const shell = (script: string) =>
      execFileSync("env", [...through, "sh", "-ec", script], { env: toolEnvironment(process.env) });
    shell("ip link delete drop; ip route flush dev eth0");
    const dataDir = join(folder, `${index}`);
    return {
      shell,
      dataDir,
      moveTo: (cidr: string) =>
        shell(
          `ip address flush dev eth0; ip address add ${cidr} dev eth0 ${cidr.includes(":") ? "nodad" : ""}`,
        ),
      up: (...words: string[]) =>
        daemonOfTest({ dataDir, through, words, hasDefaultNetwork: true }),
    };
  };
  return { one: machine(0), other: machine(1), hosts };
}

async function ticketAddresses({ client }: DaemonProcess): Promise<string[]> {
  const { addresses } = await client.request("POST /v1/invite");
  return addresses.map((address) => address.replace(/\/p2p.*/, ""));
}

const containerNetworks = (name: string): string => `for n in $(seq 17 28); do
  ip link add ${name}$n index $((n + 100)) type veth peer name veth$n
  ip address add 172.$n.0.1/16 dev ${name}$n; ip link set veth$n up; ip link set ${name}$n up
done`;

test.each(["br-", "other"])(
  "a ticket begins with the LAN and the configured port, beside twelve networks named %s",
  async (name) => {
    const { one } = await startMachines();
    one.shell(`ip link delete eth0; ${containerNetworks(name)}
    ip link add wlan0 index 500 type veth peer name veth0; ip link set veth0 up
    ip address add 192.168.1.7/24 dev wlan0; ip link set wlan0 up`);
    const addresses = await ticketAddresses(await one.up("--listen", "/ip4/0.0.0.0/tcp/4001"));
    expect(addresses.slice(0, 2)).toContain("/ip4/192.168.1.7/tcp/4001");
  },
);

test.each([
  ["IPv4", "192.168.1.", 24],
  ["IPv6", "fd00::", 64],
  ["global IPv6", "2a00:1::", 64],
  ["link-local IPv4", "169.254.7.", 16],
  ["link-local IPv6", "fe80::", 64],
])(
  "with only %s, members join by ticket, and meet again by mDNS at new addresses",
  async (_, prefix, bits) => {
    const { one, other } = await startMachines();
    one.moveTo(`${prefix}2/${bits}`);
    other.moveTo(`${prefix}3/${bits}`);
    const first = await one.up("--no-mdns");
    const second = await other.up("--no-mdns", ...(await joining(first)));
    await connected(first, second);
    await Promise.all([first.kill(), second.kill()]);

    one.moveTo(`${prefix}4/${bits}`);
    other.moveTo(`${prefix}5/${bits}`);
    other.shell(containerNetworks("br-"));
    await connected(await one.up(), await other.up());
  },
);

test("a member that announces a name is found again when its address changes", async () => {
  const { one, other, hosts } = await startMachines();
  const moveHome = (ip: string): void => {
    one.moveTo(`${ip}/24`);
    writeFileSync(hosts, `${ip} home.test\n`);
  };
  moveHome("192.168.1.2");
  other.moveTo("192.168.1.3/24");
  await coterieJson(["init"], one);
  await coterieJson(["config", "set", "network.announce", "home.test:4001"], one);
  const home = await one.up("--no-mdns", "--listen", "0.0.0.0:4001");
  expect((await ticketAddresses(home))[0]).toBe("/dns/home.test/tcp/4001");
  const laptop = await other.up("--no-mdns", ...(await joining(home)));
  await connected(home, laptop);
  await laptop.kill();

  moveHome("192.168.1.4");
  other.moveTo("192.168.1.5/24");
  await connected(home, await other.up("--no-mdns"));
});

test("the nodes of a testnet have their own host names, and a route for multicast", async () => {
  const testnet = new Testnet();
  await testnet.json("up", "-n", "2", "--no-daemon", "--program", "sleep 60");
  const script =
    "hostname; hostname -i; getent hosts node-0; PATH=$PATH:/sbin ip route get 224.0.0.251";
  const { out } = await testnet.run("exec", "1", "--program", "--", "sh", "-c", script);
  expect(out).toMatch(/^node-1\n10.77.0.2\n10.77.0.1 +node-0\n.* dev eth0/);
});

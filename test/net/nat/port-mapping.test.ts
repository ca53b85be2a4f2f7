import { once } from "node:events";
import { type Multiaddr, multiaddr } from "@multiformats/multiaddr";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Gateway } from "../../../src/net/nat/gateway.ts";
import { PortMapping } from "../../../src/net/nat/port-mapping.ts";
import { systemClock, systemRandom } from "../../../src/host/system.ts";
import { silentLog } from "../../../harness/silent-log.ts";

type Home = {
  /** Where the node listens. */
  listen: string;
  connectedTo: string | undefined;
  /** The address of the router. */
  external: string;
  /** Ports that other machines have. */
  taken: readonly number[];
  /** One that claims to be a router, and answers first. */
  hasOtherDevice: boolean;
  /** With this, the time for a renewal never comes. */
  untilChanged?: NonNullable<Gateway["untilChanged"]>;
};

const patience = { timeout: 5_000 };
const rendezvousPort = 30_000;

/** A node at a private address, whose router opens the ports that it is asked for, or the next ones if they are taken. */
function startMapping(given: Partial<Home>) {
  const home: Home = {
    listen: "/ip4/192.168.1.2/tcp/4001",
    connectedTo: undefined,
    external: "8.8.4.7",
    taken: [],
    hasOtherDevice: false,
    ...given,
  };
  const announced = new Set<string>();
  const opened = new Set<number>();
  const router: Gateway = {
    map: async (port) => {
      const externalPort = home.taken.includes(port) ? port + 1 : port;
      opened.add(externalPort);
      return { externalHost: home.external, externalPort };
    },
    stop: async () => opened.clear(),
    ...(home.untilChanged && { untilChanged: home.untilChanged }),
  };
  const otherDevice: Gateway = {
    map: async (externalPort) => ({ externalHost: "", externalPort }),
    stop: async () => undefined,
  };
  const connectionTo = (address: string) => ({
    direct: true,
    direction: "outbound",
    remoteAddr: multiaddr(address),
  });
  let searches = 0;
  let rounds = 0;
  const mapping = new PortMapping({
    node: {
      services: {
        inner: {
          transportManager: { getAddrs: () => [multiaddr(home.listen)] },
          addressManager: {
            addPublicAddressMapping: () => undefined,
            confirmObservedAddr: (address: Multiaddr) => announced.add(address.toString()),
            removePublicAddressMapping: (_ip: string, _port: number, ip: string, port: number) =>
              announced.delete(`/ip4/${ip}/tcp/${port}`),
          },
        },
      },
    } as never,
    peers: {
      names: () => (home.connectedTo === undefined ? [] : ["peer"]),
      connections: () => [connectionTo(home.connectedTo!)],
    } as never,
    rendezvousPort,
    clock: {
      ...systemClock,
      sleep: (delayMs, signal) => {
        rounds++;
        return systemClock.sleep(home.untilChanged && delayMs > 5_000 ? delayMs : 1, signal);
      },
    },
    random: systemRandom,
    log: silentLog,
    findGateways: async function* () {
      searches++;
      if (home.hasOtherDevice) yield otherDevice;
      yield router;
    },
  });
  mapping.start();
  onTestFinished(() => mapping.stop());
  return { home, mapping, announced, opened, searches: () => searches, rounds: () => rounds };
}

test("the router opens the port and the rendezvous port, until the node stops", async () => {
  const { mapping, announced, opened } = startMapping({ hasOtherDevice: true });
  const own = "/ip4/8.8.4.7/tcp/4001";
  const both = [`/ip4/8.8.4.7/tcp/${rendezvousPort}`, own];
  await vi.waitFor(() => expect(mapping.addresses).toEqual(both), patience);
  expect([[...announced], [...opened]]).toEqual([[own], [4_001, rendezvousPort]]);
  await mapping.stop();
  expect([...opened]).toEqual([]);
});

test("another machine of the home may have the rendezvous port", async () => {
  const { mapping } = startMapping({ taken: [rendezvousPort] });
  await vi.waitFor(() => {
    expect(mapping.addresses).toEqual(["/ip4/8.8.4.7/tcp/4001"]);
  }, patience);
});

test("a new address of the router, or another router, replaces the one before", async () => {
  const { announced, home, mapping } = startMapping({});
  const becomes = (address: string): Promise<void> =>
    vi.waitFor(() => {
      expect(mapping.addresses.at(-1)).toBe(address);
      expect([...announced]).toEqual([address]);
    }, patience);
  await becomes("/ip4/8.8.4.7/tcp/4001");
  home.external = "8.8.4.8";
  await becomes("/ip4/8.8.4.8/tcp/4001");
  Object.assign(home, { listen: "/ip4/10.0.0.9/tcp/4001", external: "8.8.8.1" });
  mapping.start();
  await becomes("/ip4/8.8.8.1/tcp/4001");
});

test("the ports are opened again as soon as the router announces a restart", async () => {
  const router = new EventTarget();
  const { mapping, opened, searches } = startMapping({
    untilChanged: (signal) => once(router, "restart", { signal }).then(() => "restart"),
  });
  await vi.waitFor(() => expect(mapping.addresses).toHaveLength(2), patience);
  opened.clear();
  router.dispatchEvent(new Event("restart"));
  await vi.waitFor(() => expect([...opened]).toEqual([4_001, rendezvousPort]), patience);
  expect(searches()).toBe(2);
});

test("a node that cannot listen for announcements waits for the next renewal", async () => {
  const { mapping, searches } = startMapping({
    untilChanged: () => Promise.reject(new Error("the port is taken")),
  });
  await vi.waitFor(() => expect(mapping.addresses).toHaveLength(2), patience);
  expect(searches()).toBe(1);
});

test("a router behind another one is of no use, until it has a public address", async () => {
  const { announced, home, mapping, opened, searches } = startMapping({ external: "10.1.2.3" });
  await vi.waitFor(() => expect(searches()).toBeGreaterThan(2), patience);
  expect([mapping.addresses, [...announced]]).toEqual([[], []]);
  home.external = "8.8.4.7";
  await vi.waitFor(() => expect(mapping.addresses).toHaveLength(2), patience);
  expect([...opened]).toEqual([4_001, rendezvousPort]);
});

test.each<[string, Partial<Home>]>([
  ["listens at a public address", { listen: "/ip4/8.8.4.4/tcp/4001" }],
  ["listens only on loopback", { listen: "/ip4/127.0.0.1/tcp/4001" }],
  ["is connected to a member outside", { connectedTo: "/ip4/8.8.4.4/tcp/4001" }],
])("no router is asked while the node %s", async (_case, given) => {
  const { searches, opened, rounds } = startMapping(given);
  await vi.waitFor(() => expect(rounds()).toBeGreaterThan(20), patience);
  expect([searches(), [...opened]]).toEqual([0, []]);
});

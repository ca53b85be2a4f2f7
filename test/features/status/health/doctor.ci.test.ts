import fs, { rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import {
  type DaemonDiagnostics,
  type DoctorInput,
  runDoctor,
} from "../../../../src/features/status/health/doctor.ts";
import { prepareControlSocket } from "../../../../src/host/data-dir/data-dir.ts";
import { acquireLock } from "../../../../src/host/data-dir/lock.ts";
import { initNode } from "../../../../src/daemon/setup.ts";
import { securityReleases } from "../../../../src/host/platform/runtime.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { needsLinux } from "../../../support/skipping.ts";
import { setMode } from "../../../support/file-mode.ts";
import { listenOnPrivateSocket } from "../../../../src/host/platform/network/control-socket.ts";

const MiB = 1024 * 1024;

const daemon: DaemonDiagnostics = {
  addresses: ["/ip4/192.0.2.7/tcp/4001"],
  connections: 3,
  isAdmitted: true,
  othersKnown: 5,
  reachability: { reachable: true, relays: [], mapped: null },
  routingTableSize: 4,
  clocksCompared: 3,
  hasCopy: false,
  counters: { "net.blocked": 3 },
};
const alone = { connections: 0, othersKnown: 0, routingTableSize: 0, clocksCompared: 0 };

/** A node as a running daemon has it. */
async function healthy(): Promise<{
  facts: DoctorInput & { daemon: DaemonDiagnostics };
  stop: () => void;
}> {
  const dataDir = join(temporaryFolder(), "node");
  await initNode({ dataDir });
  const lock = await acquireLock(dataDir);
  const server = createServer();
  const withdraw = await listenOnPrivateSocket(server, prepareControlSocket(dataDir));
  const stop = (): void => {
    withdraw();
    server.close();
    lock[Symbol.dispose]();
  };
  onTestFinished(stop);
  return {
    facts: {
      dataDir,
      daemon,
      nodeVersion: securityReleases[0]!,
      freeBytes: async () => 5_000 * MiB,
    },
    stop,
  };
}

type Verdicts = Readonly<Record<string, string>>;

function verdicts(checks: Awaited<ReturnType<typeof runDoctor>>): Verdicts {
  return Object.fromEntries(checks.map(({ name, verdict }) => [name, verdict]));
}

const allOk: Verdicts = {
  runtime: "ok",
  "data-dir": "ok",
  lock: "ok",
  "key-files": "ok",
  socket: "ok",
  addresses: "ok",
  reachability: "ok",
  clock: "ok",
  identity: "ok",
  peers: "ok",
  versions: "ok",
  dht: "ok",
  handshake: "ok",
  capacity: "ok",
  state: "ok",
  damage: "ok",
  membership: "ok",
  disk: "ok",
};

test("a healthy node passes every check, and nothing of the examination stays behind", async () => {
  const { facts } = await healthy();
  const checks = await runDoctor(facts);
  expect(verdicts(checks)).toEqual(allOk);
  expect(verdicts(await runDoctor(facts))).toEqual(allOk);
});

test("a healthy node passes every check also while others examine it", async () => {
  const { facts } = await healthy();
  const examine = async (): Promise<void> => {
    for (let times = 0; times < 20; times++) {
      expect(verdicts(await runDoctor(facts))).toEqual(allOk);
    }
  };
  await Promise.all([examine(), examine(), examine(), examine(), examine()]);
});

test("a data directory on NFS gets a warning", async (context) => {
  needsLinux(context);
  const { facts } = await healthy();
  using statfs = vi.spyOn(fs, "statfsSync");
  statfs.mockReturnValue({ type: 0x6969 } as never);
  expect(verdicts(await runDoctor(facts))).toEqual({ ...allOk, "data-dir": "warn" });
});

test("a new network's only member passes, and is told to invite others", async () => {
  const { facts } = await healthy();
  const checks = await runDoctor({ ...facts, daemon: { ...daemon, ...alone } });
  expect(verdicts(checks)).toEqual({ ...allOk, clock: "skip", dht: "skip" });
  expect(checks.find(({ name }) => name === "peers")?.remedy).toContain("coterie invite");
});

describe("a fault that the daemon knows is found:", () => {
  const faults: [string, string, string, Partial<DaemonDiagnostics>, RegExp, RegExp][] = [
    ["no address", "addresses", "fail", { addresses: [] }, /nobody can dial/, /network.listen/],
    [
      "only loopback addresses",
      "addresses",
      "warn",
      { addresses: ["/ip4/127.0.0.1/tcp/1", "/ip6/::1/tcp/1"] },
      /only this machine/,
      /network.listen/,
    ],
    ["no peer of five", "peers", "warn", { connections: 0 }, /none connected, of 5/, /ticket/],
    [
      "a node behind a router without a relay",
      "reachability",
      "warn",
      { reachability: { reachable: false, relays: [], mapped: null } },
      /only to members that it can reach itself/,
      /forward a port/,
    ],
    ["an empty routing table", "dht", "warn", { routingTableSize: 0 }, /table is empty/, /ticket/],
    [
      "a copy of this node",
      "identity",
      "fail",
      { hasCopy: true },
      /another process/,
      /new-identity/,
    ],
    [
      "a forced downgrade",
      "handshake",
      "warn",
      { counters: { "net.handshakes_downgraded": 1 } },
      /1 attempt/,
      /proxy/,
    ],
    [
      "a flood of handshakes",
      "capacity",
      "warn",
      { counters: { "pool_full.transfer_handshakes": 7 } },
      /transfer handshakes \(7 times\)/,
      /firewall/,
    ],
  ];
  test.each(faults)("%s", async (_what, name, verdict, fault, detail, remedy) => {
    const { facts } = await healthy();
    const checks = await runDoctor({ ...facts, daemon: { ...daemon, ...fault } });
    expect(verdicts(checks)).toEqual({ ...allOk, [name]: verdict });
    const check = checks.find((one) => one.name === name);
    expect(check?.detail).toMatch(detail);
    expect(check?.remedy).toMatch(remedy);
  });
});

describe("a fault on the machine is found:", () => {
  const faults: [
    string,
    string,
    string,
    (facts: DoctorInput) => Partial<DoctorInput> | void,
    RegExp,
  ][] = [
    ["an unpatched runtime", "runtime", "warn", () => ({ nodeVersion: "26.10.0" }), /Node 26/],
    [
      "a data directory open to others",
      "data-dir",
      "fail",
      ({ dataDir }) => setMode(dataDir, 0o750),
      /^chmod 700 /,
    ],
    [
      "a lock that another process has",
      "lock",
      "fail",
      ({ dataDir }) => writeFileSync(join(dataDir, "lock.pid"), "1\n"),
      /stop both/,
    ],
    [
      "an identity that others may read",
      "key-files",
      "fail",
      ({ dataDir }) => setMode(join(dataDir, "identity.key"), 0o640),
      /^chmod 600 .*identity.key$/,
    ],
    [
      "a network secret that others may read",
      "key-files",
      "fail",
      ({ dataDir }) => setMode(join(dataDir, "network.json"), 0o604),
      /^chmod 600 .*network.json$/,
    ],
    [
      "a root key that others may read",
      "key-files",
      "fail",
      ({ dataDir }) => setMode(join(dataDir, "root.key"), 0o644),
      /^chmod 600 .*root.key$/,
    ],
    [
      "a missing identity",
      "key-files",
      "fail",
      ({ dataDir }) => rmSync(join(dataDir, "identity.key")),
      /backup/,
    ],
    [
      "no network",
      "key-files",
      "fail",
      ({ dataDir }) => rmSync(join(dataDir, "network.json")),
      /coterie init/,
    ],
    [
      "a nearly full disk",
      "disk",
      "warn",
      () => ({ freeBytes: async () => 900 * MiB }),
      /free space/,
    ],
  ];
  test.each(faults)("%s", async (_what, name, verdict, inject, remedy) => {
    const { facts } = await healthy();
    const checks = await runDoctor({ ...facts, ...inject(facts) });
    expect(verdicts(checks)).toEqual({ ...allOk, [name]: verdict });
    expect(checks.find((one) => one.name === name)?.remedy).toMatch(remedy);
  });

  test("a socket that nobody answers", async () => {
    const { facts, stop } = await healthy();
    stop();
    const checks = await runDoctor(facts);
    expect(checks.find(({ name }) => name === "socket")).toMatchObject({
      verdict: "fail",
      remedy: "coterie up",
    });
  });

  test("a data directory that cannot be written", async () => {
    const dataDir = join(temporaryFolder(), "none");
    const checks = await runDoctor({ dataDir });
    expect(verdicts(checks)).toMatchObject({
      "data-dir": "fail",
      "key-files": "fail",
      disk: "fail",
    });
  });
});

test("without a daemon, what only it knows is skipped and the socket fails", async () => {
  const { facts, stop } = await healthy();
  stop();
  const checks = await runDoctor({ dataDir: facts.dataDir });
  expect(verdicts(checks)).toMatchObject({
    runtime: "ok",
    "data-dir": "ok",
    lock: "skip",
    "key-files": "ok",
    socket: "fail",
    addresses: "skip",
    clock: "skip",
    identity: "skip",
    peers: "skip",
    dht: "skip",
    handshake: "skip",
    state: "skip",
  });
});

test.each([{ announced: ["/dns/home.example/tcp/443/tls/ws"] }, { dialsWeb: true }])(
  "a node with %j is not told to forward a port",
  async (web) => {
    const { facts } = await healthy();
    const reachability = { reachable: false, relays: [], mapped: null };
    const checks = await runDoctor({ ...facts, daemon: { ...daemon, ...web, reachability } });
    expect(checks.find(({ name }) => name === "reachability")?.remedy).toBeNull();
  },
);

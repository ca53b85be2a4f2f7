/**
 * The checks of `coterie doctor`, each with a verdict and what to do about it. What lies on disk is looked at here;
 * what only the running daemon knows it passes in, and without a daemon those checks are skipped. A check that only ever
 * passes here, such as `versions`, fails when a problem takes its place (problem-checks.ts).
 */
import { readFile, rm, stat, statfs } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { toCoterieError } from "../../../core/errors.ts";
import { plural } from "../../../cli/format.ts";
import { controlSocketPath, dataDirPaths } from "../../../host/data-dir/data-dir.ts";
import { errnoOf, fileError, reportedFreeBytesOn, writeFileAtomic } from "../../../host/files.ts";
import { isWeb } from "../../../net/addresses.ts";
import { poolFullPrefix } from "../../../net/channels/fair-pool.ts";
import { localNetworkAdvice } from "../../../host/platform/network/local-network.ts";
import type { DoctorCheck, Status } from "./schema.ts";
import { endpointOf } from "../../../host/platform/network/control-pipe.ts";
import { hasModes, othersMayRead } from "../../../host/platform/files/private-files.ts";
import {
  isNetworkMount,
  networkMountWarning,
} from "../../../host/platform/files/network-mounts.ts";
import { missingSecurityRelease } from "../../../host/platform/runtime.ts";
import { quote } from "../../../host/platform/shell.ts";
import { aloneRemedy } from "./problem-checks.ts";

/** What only the running daemon knows. */
export type DaemonDiagnostics = {
  /** Addresses at which others can dial this node. */
  readonly addresses: readonly string[];
  readonly connections: number;
  /** Whether others can connect to this node, and otherwise through which members. */
  readonly reachability: Status["reachability"];
  /** The setting `network.announce`. */
  readonly announced?: readonly string[];
  /** True if this node has dialled a member over a WebSocket, as it does where TCP fails. */
  readonly dialsWeb?: boolean;
  readonly isAdmitted: boolean;
  /** Peers besides this node that it has heard of: members, or addresses from a ticket. */
  readonly othersKnown: number;
  readonly routingTableSize: number;
  /** Neighbours whose clocks are known. */
  readonly clocksCompared: number;
  /** True if another process has written with this node's identity since the daemon started. */
  readonly hasCopy: boolean;
  /** True if the daemon accepts injected faults, as in a testnet. */
  readonly faultsEnabled?: boolean;
  /** Changed settings that need a restart. */
  readonly pendingSettings?: readonly string[] | undefined;
  /** Counters by name. */
  readonly counters: Readonly<Record<string, number>>;
};

export type DoctorInput = {
  readonly dataDir: string;
  /** Absent when no daemon runs. */
  readonly daemon?: DaemonDiagnostics;
  /** The runtime's version; this process's own if absent. */
  readonly nodeVersion?: string;
  /** Bytes free for us on the disk of a path; asked of the file system if absent. */
  readonly freeBytes?: (path: string) => Promise<number>;
};

export type CheckResult = Omit<DoctorCheck, "name">;

const MiB = 1024 * 1024;
const socketTimeoutMs = 2_000;

export function ok(detail: string, remedy: string | null = null): CheckResult {
  return { verdict: "ok", detail, remedy };
}

export function warn(detail: string, remedy: string): CheckResult {
  return { verdict: "warn", detail, remedy };
}

function skip(detail: string): CheckResult {
  return { verdict: "skip", detail, remedy: null };
}

function fail(detail: string, remedy: string | null): CheckResult {
  return { verdict: "fail", detail, remedy };
}

/** Never rejects: a check that cannot be made has failed. */
export function runDoctor(facts: DoctorInput): Promise<DoctorCheck[]> {
  const { dataDir, daemon } = facts;
  const live = (check: (daemon: DaemonDiagnostics) => CheckResult): CheckResult =>
    daemon === undefined ? skip("needs the daemon") : check(daemon);
  return Promise.all([
    runCheck("runtime", () => checkRuntime(facts.nodeVersion ?? process.versions.node)),
    runCheck("data-dir", () => checkWritable(dataDir)),
    runCheck("lock", async () => {
      const holder = daemon && (await lockHolder(dataDir));
      return live(() => checkLock(holder));
    }),
    runCheck("key-files", () => checkKeyFiles(dataDir)),
    runCheck("socket", () => checkSocket(dataDir)),
    runCheck("addresses", () => live(checkAddresses)),
    runCheck("reachability", () => live(checkReachability)),
    runCheck("clock", () => live(checkClock)),
    runCheck("identity", () => live(checkIdentity)),
    runCheck("peers", () => live(checkPeers)),
    runCheck("versions", () =>
      live(() => ok("all members seen since the start can work with this node")),
    ),
    runCheck("handshake", () => live(checkHandshake)),
    runCheck("dht", () => live(checkDht)),
    runCheck("capacity", () => live(checkCapacity)),
    runCheck("state", () => live(() => ok("accepts writes"))),
    runCheck("damage", () => ok("the store has no repair to report")),
    runCheck("membership", () => live(() => ok("this node is a member"))),
    runCheck("disk", async () => checkFreeSpace(await (facts.freeBytes ?? freeBytesOf)(dataDir))),
    ...(daemon?.pendingSettings ?? []).map((key) =>
      runCheck("settings", () =>
        warn(`${key} has changed since the daemon started`, "coterie restart"),
      ),
    ),
  ]);
}

export async function runCheck(
  name: string,
  check: () => CheckResult | Promise<CheckResult>,
): Promise<DoctorCheck> {
  try {
    return { name, ...(await check()) };
  } catch (error) {
    const { message, hint } = toCoterieError(error);
    return { name, ...fail(message, hint ?? null) };
  }
}

function checkRuntime(version: string): CheckResult {
  const release = missingSecurityRelease(version);
  if (release === undefined) return ok(`Node ${version}`);
  return warn(
    `Node ${version} lacks security fixes`,
    `install Node ${release} or later, which Coterie prefers to its own (in a checkout, after npm ci); then stop the daemon and start it again`,
  );
}

async function checkWritable(dataDir: string): Promise<CheckResult> {
  const mode = await modeOf(dataDir);
  if (mode === undefined) return fail(`${dataDir} does not exist`, "create it with: coterie up");
  if (othersMayRead(mode))
    return fail(`${dataDir} is open to others`, `chmod 700 ${quote(dataDir)}`);
  const probe = join(dataDir, "doctor.probe");
  await writeFileAtomic(probe, "");
  await rm(probe, { force: true }); // another doctor may have been there
  if (!isNetworkMount(dataDir)) return ok(`${dataDir} is writable`);
  return warn(
    networkMountWarning,
    "stop the daemon, move the directory to a local disk, and set COTERIE_DATA_DIR",
  );
}

async function lockHolder(dataDir: string): Promise<number> {
  return Number.parseInt(await readFile(dataDirPaths(dataDir).lockPid, "utf8"), 10);
}

function checkLock(holder: number | undefined): CheckResult {
  return holder === process.pid
    ? ok(`locked by this daemon, process ${holder}`)
    : fail(`locked by process ${holder}, not by this daemon`, "stop both, then: coterie up");
}

async function checkKeyFiles(dataDir: string): Promise<CheckResult> {
  const paths = dataDirPaths(dataDir);
  const missing: Readonly<Record<string, string>> = {
    [paths.network]: "coterie init, or with a ticket: coterie join",
    [paths.identity]: "restore it from a backup, or join again with another --data-dir",
  };
  for (const path of [paths.network, paths.identity, paths.rootKey]) {
    const mode = await modeOf(path);
    if (mode === undefined && path in missing)
      return fail(`${path} is missing`, missing[path] ?? null);
    if (mode !== undefined && othersMayRead(mode)) {
      return fail(`${path} may be read by others`, `chmod 600 ${quote(path)}`);
    }
  }
  return ok(hasModes ? "only this user can read the keys" : "the keys are present");
}

export async function modeOf(path: string): Promise<number | undefined> {
  try {
    return (await stat(path)).mode;
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return undefined;
    throw error;
  }
}

async function checkSocket(dataDir: string): Promise<CheckResult> {
  const path = controlSocketPath(dataDir);
  const problem = await socketProblem(path);
  return problem === undefined ? ok(path) : fail(`no daemon answers (${problem})`, "coterie up");
}

function socketProblem(path: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect(endpointOf(path));
    const done = (problem: string | undefined): void => {
      socket.destroy();
      resolve(problem);
    };
    socket.once("connect", () => done(undefined));
    socket.once("error", (error) => done(errnoOf(error) ?? error.message));
    socket.setTimeout(socketTimeoutMs, () => done("no answer in time"));
  });
}

function checkAddresses({ addresses, faultsEnabled }: DaemonDiagnostics): CheckResult {
  if (addresses.length === 0) {
    return fail(
      "nobody can dial this node",
      "coterie config set network.listen /ip4/0.0.0.0/tcp/0",
    );
  }
  const shown = addresses.slice(0, 3).join(", ");
  const loopback = addresses.every((address) => /^\/ip4\/127\.|^\/ip6\/::1\//.test(address));
  // The nodes of a testnet listen on loopback on purpose.
  return loopback && !faultsEnabled
    ? warn(
        `only this machine can dial it: ${shown}`,
        "connect the machine, or check network.listen",
      )
    : ok(shown);
}

function checkReachability(daemon: DaemonDiagnostics): CheckResult {
  const { reachability, announced = [], dialsWeb } = daemon;
  const { reachable, relays, mapped } = reachability;
  if (mapped !== null) return ok(`the router lets others connect to this node, at ${mapped}`);
  if (!reachable && announced.length > 0 && announced.every(isWeb)) {
    const detail = "this node announces only WebSocket addresses; see the websocket checks";
    return skip(detail);
  }
  if (reachable === null) return skip("no member has tried to connect yet");
  if (reachable) return ok("its direct neighbours can connect to this node");
  const overTcp = announced.filter((address) => !isWeb(address));
  if (overTcp.length > 0) {
    return warn(
      `some members could not connect to this node, which announces ${overTcp.join(", ")}`,
      "check that the router or tunnel forwards that address to the port in network.listen",
    );
  }
  if (dialsWeb && relays.length === 0) return ok("this node connects to members by WebSocket");
  const cause = "a router or firewall keeps others from connecting to this node";
  return relays.length > 0
    ? ok(`${cause}; they reach it through ${relays.join(", ")}, which is slower for files`)
    : warn(
        `${cause}: it is connected only to members that it can reach itself`,
        "run one member where others can reach it, such as on a rented server, or forward a port of the router to this one and set network.announce",
      );
}

function checkClock({ clocksCompared }: DaemonDiagnostics): CheckResult {
  return clocksCompared === 0
    ? skip("no peer's clock is known yet")
    : ok("within seconds of the other members' clocks");
}

function checkIdentity({ hasCopy }: DaemonDiagnostics): CheckResult {
  if (!hasCopy) return ok("no other process uses this node's identity");
  return fail(
    "another process has used this node's identity since this daemon started",
    "stop the copy and restart this daemon; a second node needs an identity of its own: coterie restore FILE --new-identity",
  );
}

/** Also warns if the others are said to be offline, since one of them may be running where this node cannot find it. */
function checkPeers({ connections, othersKnown, isAdmitted }: DaemonDiagnostics): CheckResult {
  if (connections > 0) return ok(`${connections} connected`);
  if (!isAdmitted && localNetworkAdvice === undefined) return skip("this node is not admitted");
  return othersKnown > 0
    ? warn(`none connected, of ${othersKnown} known`, aloneRemedy)
    : ok("none yet: this node is alone in its network", "let others in: coterie invite");
}

function checkHandshake({ counters }: DaemonDiagnostics): CheckResult {
  const downgrades = counters["net.handshakes_downgraded"];
  if (downgrades !== undefined) {
    return warn(
      `refused ${plural(downgrades, "attempt")} to force the legacy handshake since the daemon started`,
      "look for a proxy or firewall that alters the traffic between members",
    );
  }
  return ok("no downgrade has been detected");
}

function checkDht(daemon: DaemonDiagnostics): CheckResult {
  const { routingTableSize, connections } = daemon;
  if (routingTableSize > 0) return ok(`${plural(routingTableSize, "peer")} in the routing table`);
  return connections > 0
    ? warn(
        "the routing table is empty",
        "check the network and firewalls, or join with a new ticket",
      )
    : skip("no member is connected");
}

/** Reports limits that connections, tunnels or transfers have reached. */
function checkCapacity({ counters }: DaemonDiagnostics): CheckResult {
  const full = Object.entries(counters).flatMap(([name, count]) =>
    name.startsWith(poolFullPrefix)
      ? [`${name.slice(poolFullPrefix.length).replaceAll("_", " ")} (${plural(count, "time")})`]
      : [],
  );
  if (full.length === 0) return ok("no resource limit has been reached");
  return warn(
    `limits reached since the daemon started: ${full.join(", ")}`,
    "close connections to services that are not needed; if strangers flood the ports, block them in the firewall",
  );
}

export async function freeBytesOf(path: string): Promise<number> {
  const disk = await statfs(path).catch((error: unknown) => {
    throw fileError("examine the disk of", path, error);
  });
  return reportedFreeBytesOn(disk);
}

function checkFreeSpace(freeBytes: number): CheckResult {
  const detail = `${Math.floor(freeBytes / MiB)} MiB free`;
  const remedy = "free space on the disk of the data directory";
  return freeBytes < 1024 * MiB ? warn(detail, remedy) : ok(detail);
}

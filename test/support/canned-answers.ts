/** Answers for tests of what commands print, in the place of those of a real node. */
import { eventStream, jsonReply } from "../../src/api/reply.ts";
import type { Route } from "../../src/api/route.ts";
import type { ConfigView, LogRecord } from "../../src/features/status/admin/schema.ts";
import type { Doctor, Health, Status } from "../../src/features/status/health/schema.ts";
import type { CoterieError } from "../../src/core/errors.ts";
import type { LogLevel } from "../../src/core/ports.ts";

export const peerA = "12D3KooWGRUaeTLvNtLh5bYkQKXGR9AsYhbQQSHkGPVtbbDJMSbk";
export const peerB = "12D3KooWK99VoVxNE7XzyBwXEzW7xhK7Gpv85r9F3V3fyKSUKPH5";
export const networkId = "8f3a1c".padEnd(64, "0");
export const ticket = "coterie1abcdefgh234567";

/** What a test may change. */
export type FakeState = {
  health: Health;
  status: Status;
  doctor: Doctor;
  config: ConfigView;
  logRecords: LogRecord[];
  level: LogLevel;
  refuse: CoterieError | undefined;
  onShutdown: () => void;
};

export const fakeHealth: Health = {
  healthy: true,
  summary: "7 of 8 members agree; lena has failed.",
  problems: [
    {
      code: "MEMBER_FAILED",
      severity: "warning",
      message: "lena has failed",
      fix: "start it again",
    },
  ],
};

export function fakeStatus(dataDir: string): Status {
  return {
    version: "0.1.0",
    peerId: peerA,
    name: "falcon",
    network: { id: networkId, name: "home", epoch: 1 },
    membership: { rank: "owner", problem: null },
    uptimeMs: 11_520_000,
    dataDir,
    faultsEnabled: false,
    addresses: [1, 2, 3, 4, 5, 6].map((n) => `/ip4/192.0.2.${n}/tcp/4001/p2p/${peerA}`),
    connections: 5,
    relayedConnections: 0,
    metered: false,
    reachability: { reachable: true, relays: [], mapped: null },
    dht: { mode: "server", routingTableSize: 9 },
    gossip: {
      topics: Array.from({ length: 9 }, (_, n) => ({
        topic: `ns/topic-${n}`,
        meshPeers: 4,
        subscribers: 9,
      })),
    },
    members: { alive: 10, suspect: 0, failed: 2, offline: 1 },
    state: {
      entries: 123_456,
      digest: "ab".repeat(32),
      namespaces: Array.from({ length: 7 }, (_, n) => ({
        name: `space-${n}`,
        values: n,
      })),
      quarantined: 3,
      forks: 1,
      writable: false,
      bytes: 2 ** 20,
      writes: 34,
      quotaProblems: [],
    },
    sync: {
      lastEqualAt: 1_700_000_000_000,
      sessions: 12,
      active: 1,
      bytesIn: 1e6,
      bytesOut: 2e9,
      missingTwice: 1,
    },
    clock: { offsetMs: -1_234.5, neighbours: 3, leadMs: 5_000 },
    files: {
      quotaBytes: 10 * 2 ** 30,
      diskBytes: 3 * 2 ** 20,
      liveBytes: 2 * 2 ** 20,
      cachedBytes: 0,
      problems: [],
    },
    bulk: { direct: 2, libp2p: 1 },
    services: { exposed: 1, forwards: 2, open: 3, gateway: "127.0.0.1:8780", problems: [] },
    hooks: { count: 1, problems: [] },
    council: { count: 1, problems: [] },
    schedules: { count: 0, problems: [] },
    counters: { "sync.sessions": 12 },
    jobs: { unfinished: 0, lent: 0 },
    process: {
      pid: process.pid,
      rssBytes: 97e6,
      heapBytes: 31e6,
      cpuMs: 12_345,
      loopDelayMaxMs: 12,
    },
  };
}

export function fakeState(dataDir: string): FakeState {
  return {
    health: fakeHealth,
    status: fakeStatus(dataDir),
    doctor: { checks: [{ name: "socket", verdict: "ok", detail: "it answers", remedy: null }] },
    config: {
      items: [
        { key: "node.name", value: "falcon", origin: "flag" },
        { key: "network.listen", value: ["/ip4/0.0.0.0/tcp/0"], origin: "default" },
      ],
    },
    logRecords: (["info", "debug", "error"] as const).map((level, n) => ({
      time: 1_700_000_000_000 + n,
      level,
      component: "sync",
      message: `record ${n}`,
      fields: { peer: peerB, note: "two words" },
    })),
    level: "info",
    refuse: undefined,
    onShutdown: () => undefined,
  };
}

const levels: readonly LogLevel[] = ["error", "warn", "info", "debug", "trace"];

/** Handlers that answer from the state, by the names of their routes. */
export function cannedHandlers(state: FakeState): Map<string, Route["handle"]> {
  const allowed = (): void => {
    if (state.refuse !== undefined) throw state.refuse;
  };
  return new Map<string, Route["handle"]>([
    ["GET /v1/status", () => (allowed(), jsonReply(state.status))],
    ["GET /v1/health", () => jsonReply(state.health)],
    ["GET /v1/doctor", () => jsonReply(state.doctor)],
    ["GET /v1/config", () => jsonReply(state.config)],
    [
      "POST /v1/config/reload",
      () =>
        jsonReply({
          changed: [{ key: "log.level", from: "info", to: "debug" }],
          needRestart: ["network.listen"],
        }),
    ],
    [
      "POST /v1/shutdown",
      () => {
        state.onShutdown();
        return jsonReply({ ok: true });
      },
    ],
    [
      "GET /v1/logs",
      ({ query }) => {
        const { level = "trace", tail = 1_000 } = query as { level?: LogLevel; tail?: number };
        const kept = state.logRecords.filter(
          (record) => levels.indexOf(record.level) <= levels.indexOf(level),
        );
        return eventStream(toAsync(kept.slice(-tail)), (record) => ({
          data: JSON.stringify(record),
        }));
      },
    ],
    [
      "PUT /v1/logs/level",
      ({ body }) => {
        state.level = (body as { value: { level: LogLevel } }).value.level;
        return jsonReply({ ok: true });
      },
    ],
  ]);
}

async function* toAsync<T>(items: readonly T[]): AsyncGenerator<T> {
  yield* items;
}

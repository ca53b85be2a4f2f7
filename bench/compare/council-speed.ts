/**
 * Compares a council of three members with an etcd cluster of three, on loopback and on the same disk:
 * `npm run bench -- council-speed --etcd FILE [--swaps 1000] [--kills 5]`. Both get compare-and-swap requests in turn from one client that
 * waits for each. Then one process is killed with -9, of etcd the leader, and the time until the next write is acknowledged is taken.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { loadavg } from "node:os";
import { join } from "node:path";
import { waitUntil } from "../../src/host/wait.ts";
import { percentile } from "../../src/core/percentile.ts";
import { createCouncil } from "../../harness/council.ts";
import { type DaemonProcess, launchDaemon, until } from "../../harness/daemon-process.ts";
import { connected, joining } from "../../harness/daemon-pair.ts";
import { base64, etcdAt, etcdLeader, etcdMembers, etcdWords } from "./parts/etcd.ts";
import { call } from "../support/http.ts";
import { requireThat, withTemporaryFolder } from "../support/measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    etcd: { type: "string", default: "etcd" },
    swaps: { type: "string", default: "1000" },
    kills: { type: "string", default: "5" },
  },
});
const swapsInTurn = 50;
const key = "x";
/** etcd drops what it is asked for without a leader, so the client has to ask again. */
const answerMs = 500;
const recoveryMsMax = 60_000;

type System = {
  /** Rejects if it is not acknowledged in time. */
  swap(from: string, to: string): Promise<void>;
  /** Kills a member that matters, and resolves with a function that starts it again. */
  kill(): Promise<() => Promise<void>>;
  stop(): Promise<void>;
};

async function startCouncil(folder: string): Promise<System> {
  const launch = (name: string, ...words: string[]): Promise<DaemonProcess> =>
    launchDaemon({ dataDir: join(folder, name), words: ["--name", name, ...words] });
  const first = await launch("a");
  const words = await joining(first);
  const others = [await launch("b", ...words), await launch("c", ...words)];
  await createCouncil(first, ...others);
  const route = "PUT /v1/councils/{council}/registers/{key}";
  const at = { council: "main", key };
  await first.client.request(route, { ...at, json: { value: "0" } });
  return {
    swap: async (from, to) => {
      await first.client.request(route, { ...at, json: { ifValue: from, value: to } });
    },
    kill: async () => {
      await others[1]!.kill();
      return async () => {
        others[1] = await launch("c");
        await connected(first, others[1]);
      };
    },
    stop: async () => {
      for (const daemon of [first, ...others]) await daemon.kill();
    },
  };
}

async function post(index: number, path: string, body: object): Promise<{ succeeded?: boolean }> {
  return JSON.parse(
    await call({ ...etcdAt(index), timeout: answerMs }, `POST ${path}`, JSON.stringify(body)),
  );
}

async function startEtcd(folder: string): Promise<System> {
  const launch = (index: number): ChildProcess =>
    spawn(values.etcd, etcdWords(folder, index), { stdio: "ignore" });
  const members = etcdMembers.map(launch);
  await until("etcd has a leader", async () => (await etcdLeader()) >= 0);
  await post(0, "/v3/kv/put", { key: base64(key), value: base64("0") });
  let client = 0;
  return {
    swap: async (from, to) => {
      const { succeeded } = await post(client, "/v3/kv/txn", {
        compare: [{ key: base64(key), target: "VALUE", result: "EQUAL", value: base64(from) }],
        success: [{ requestPut: { key: base64(key), value: base64(to) } }],
      });
      if (succeeded !== true) throw new Error("etcd refused the swap");
    },
    kill: async () => {
      const killed = await etcdLeader();
      client = (killed + 1) % members.length;
      members[killed]!.kill("SIGKILL");
      return async () => {
        members[killed] = launch(killed);
        await until("it is back", async () =>
          post(killed, "/v3/maintenance/status", {}).then(
            () => true,
            () => false,
          ),
        );
      };
    },
    stop: async () => {
      for (const member of members) member.kill("SIGKILL");
    },
  };
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

function summary(times: readonly number[]): string {
  const ms = (percent: number): string => percentile(times, percent).toFixed(1);
  return `median ${ms(50)} ms, p99 ${ms(99)} ms`;
}

/** A swap that was not acknowledged may have happened, so each try expects either value. */
async function recoveryMs(system: System, value: { last: number }): Promise<number> {
  const startAgain = await system.kill();
  const killedAt = performance.now();
  const [last, next] = [`${value.last}`, `${++value.last}`];
  const isWritten = (): Promise<boolean> =>
    Promise.any([last, next].map((from) => system.swap(from, next))).then(
      () => true,
      () => false,
    );
  const isBack = await waitUntil(isWritten, { timeoutMs: recoveryMsMax, everyMs: 1 });
  const tookMs = performance.now() - killedAt;
  requireThat(isBack, "a write is acknowledged after kill -9");
  await startAgain();
  return tookMs;
}

await withTemporaryFolder(async (folder) => {
  const systems = {
    council: await startCouncil(join(folder, "coterie")),
    etcd: await startEtcd(join(folder, "etcd")),
  };
  try {
    const names = ["council", "etcd"] as const;
    const times = { council: [] as number[], etcd: [] as number[] };
    const last = { council: { last: 0 }, etcd: { last: 0 } };
    print(`load ${loadavg()[0]?.toFixed(1)} before, ${values.swaps} swaps each`);
    for (let done = 0; done < Number(values.swaps); done += swapsInTurn) {
      for (const name of names) {
        for (let count = 0; count < swapsInTurn; count++) {
          const startedAt = performance.now();
          const from = last[name].last++;
          await systems[name].swap(`${from}`, `${from + 1}`);
          times[name].push(performance.now() - startedAt);
        }
      }
    }
    for (const name of names) print(`${name}: ${summary(times[name])}`);
    for (const name of names) {
      const recoveries: number[] = [];
      for (let kill = 0; kill < Number(values.kills); kill++) {
        recoveries.push(await recoveryMs(systems[name], last[name]));
      }
      const list = recoveries.map((ms) => ms.toFixed(0)).join(", ");
      print(`${name}: milliseconds until a write after kill -9: ${list}`);
    }
  } finally {
    await systems.council.stop();
    await systems.etcd.stop();
  }
});

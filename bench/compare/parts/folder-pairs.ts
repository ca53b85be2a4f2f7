/** Two connected members of Coterie or Syncthing, behind one interface. Member 0 has the files first. */
import fs from "node:fs";
import { join } from "node:path";
import { waitUntil } from "../../../src/host/wait.ts";
import { coterieJson } from "../../../harness/coterie-command.ts";
import { launchPair } from "../../../harness/daemon-pair.ts";
import { launchDaemon, root } from "../../../harness/daemon-process.ts";
import { requireThat } from "../../support/measurement.ts";
import { startSyncthings } from "./syncthing.ts";

export type Pair = {
  pids(): number[];
  /** Adds the folder on both. Syncthing's watcher waits `delayS` after a change: 10 by default, and at least 1. */
  share(from: string, to: string, delayS?: number): Promise<void>;
  /** Tells a member to look for changes now, so that no watcher's delay is timed. */
  scan(member?: number): Promise<unknown>;
  isIdle(): Promise<boolean>;
  /** Sends the cheapest request of the API. */
  ping(member: number): Promise<unknown>;
  /** Stops member 0 cleanly. */
  stop(): Promise<void>;
  /** Resolves when the API of member 0 answers again. */
  start(): Promise<void>;
  /** Runs one of Coterie's commands on member 0. Syncthing has none. */
  command?(...words: string[]): Promise<unknown>;
};

const name = "bench";
const timeoutMs = 900_000;

export async function until(
  what: string,
  holds: () => boolean | Promise<boolean>,
  everyMs = 10,
): Promise<void> {
  requireThat(await waitUntil(holds, { timeoutMs, everyMs }), what);
}

export async function untilAll(top: string, paths: readonly string[], exist = true): Promise<void> {
  let done = 0;
  await until("the files arrive", () => {
    while (done < paths.length && fs.existsSync(join(top, paths[done]!)) === exist) done++;
    return done === paths.length;
  });
}

export async function coteriePair(
  folder: string,
  stack: AsyncDisposableStack,
  build = root,
): Promise<Pair> {
  const launched = await launchPair(folder, [], build);
  const { other } = launched;
  let { one } = launched;
  const { dataDir } = one.info;
  stack.defer(other.kill);
  stack.defer(() => one.kill());
  const clientOf = (member: number) => (member === 0 ? one : other).client;
  return {
    pids: () => [one.pid, other.pid],
    async share(from, to) {
      // Syncthing sends what `.gitignore` names, which in Debian's `linux-source` is everything. So only a working copy follows git.
      const json = { path: from, gitignore: fs.existsSync(join(from, ".git")) };
      await one.client.request("POST /v1/folders/{name}", { name, json });
      await until(
        "it is known",
        async () => (await other.client.request("GET /v1/folders")).others.length > 0,
      );
      await other.client.request("PUT /v1/folders/{name}", { name, json: { path: to } });
    },
    scan: (member = 0) => clientOf(member).request("POST /v1/folders/{name}/scan", { name }),
    async isIdle() {
      const asked = [one, other].map(({ client }) =>
        client.request("GET /v1/folders/{name}", { name }),
      );
      return (await Promise.all(asked)).every(({ state }) => state === "idle");
    },
    ping: (member) => clientOf(member).request("GET /v1/id"),
    async stop() {
      one.askToStop();
      await one.ended;
    },
    async start() {
      one = await launchDaemon({ build, dataDir });
      await one.client.request("GET /v1/id");
    },
    command: (...words) => coterieJson(words, { build, dataDir, endsWithinMs: timeoutMs }),
  };
}

export async function syncthingPair(
  folder: string,
  stack: AsyncDisposableStack,
  program = "syncthing",
): Promise<Pair> {
  const homes = [join(folder, "one"), join(folder, "other")];
  const { ids, instances } = startSyncthings(homes, stack, { program });
  const allSay = async (path: string, text: RegExp): Promise<boolean> => {
    const answers = instances.map(({ ask }) => ask("GET", path).catch(() => ""));
    return (await Promise.all(answers)).every((answer) => text.test(answer));
  };
  const areConnected = (): Promise<boolean> => allSay("system/connections", /"connected": true/);
  await until("they are connected", areConnected, 100);
  const devices = ids.map((deviceID) => ({ deviceID }));
  return {
    pids: () => instances.map((each) => each.pid()),
    async share(from, to, fsWatcherDelayS = 10) {
      for (const [at, path] of [from, to].entries()) {
        const settings = { id: name, path, devices, fsWatcherEnabled: true, fsWatcherDelayS };
        await instances[at]!.ask("POST", "config/folders", settings);
      }
    },
    scan: (member = 0) => instances[member]!.ask("POST", `db/scan?folder=${name}`),
    isIdle: async () =>
      (await areConnected()) && allSay(`db/status?folder=${name}`, /"state": "idle"/),
    ping: (member) => instances[member]!.ask("GET", "system/ping"),
    stop: () => instances[0]!.stop(),
    start() {
      instances[0]!.start();
      return until("it answers", () => allSay("system/ping", /pong/), 50);
    },
  };
}

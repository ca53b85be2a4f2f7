/** Syncthing's machines. The server is an untrusted device, whose folder is of the type `receiveencrypted`. */
import { join } from "node:path";
import { until } from "../parts/folder-pairs.ts";
import { startSyncthings, type Syncthing } from "../parts/syncthing.ts";
import { folderName as id, type Machines } from "./machines.ts";

type Status = { readonly state: string; readonly localFiles: number; readonly sequence: number };
type Completion = { readonly needItems: number; readonly needDeletes: number };

/** Syncthing answers these requests from its database, so frequent ones would add to its CPU time. */
const pollMs = 1_000;

async function read<Answer>({ ask }: Syncthing, path: string): Promise<Answer> {
  return JSON.parse(await ask("GET", path)) as Answer;
}

const statusOf = (instance: Syncthing): Promise<Status> => read(instance, `db/status?folder=${id}`);

function untilConnected({ ask }: Syncthing): Promise<void> {
  const isConnected = async (): Promise<boolean> =>
    (await ask("GET", "system/connections").catch(() => "")).includes('"connected": true');
  return until("it is connected", isConnected, 100);
}

export async function syncthingMachines(
  folder: string,
  stack: AsyncDisposableStack,
  program: string,
): Promise<Machines> {
  const homes = ["laptop", "server", "new-laptop"].map((name) => join(folder, name));
  const { ids, instances } = startSyncthings(homes, stack, { program });
  const [first, server, next] = instances as [Syncthing, Syncthing, Syncthing];
  await untilConnected(next);
  await next.stop();
  for (const instance of [first, server]) await untilConnected(instance);
  await server.ask("POST", "config/folders", {
    id,
    type: "receiveencrypted",
    path: join(homes[1]!, "encrypted"),
    fsWatcherEnabled: false,
    devices: ids.map((deviceID) => ({ deviceID })),
  });

  let laptop = first;
  const share = async (path: string): Promise<void> => {
    const devices = [{ deviceID: ids[1], encryptionPassword: "bench" }];
    const settings = { id, path, devices, fsWatcherEnabled: true, fsWatcherDelayS: 1 };
    // Syncthing 2 fails every request for a block over connections that are older than the password.
    await laptop.ask("POST", `system/pause?device=${ids[1]}`);
    await laptop.ask("POST", "config/folders", settings);
    await laptop.ask("POST", `system/resume?device=${ids[1]}`);
  };
  const isIdle = async (): Promise<boolean> => {
    const path = `db/completion?folder=${id}&device=${ids[1]}`;
    const { needItems, needDeletes } = await read<Completion>(laptop, path);
    if (needItems + needDeletes > 0) return false;
    const statuses = await Promise.all([laptop, server].map(statusOf));
    return statuses.every(({ state }) => state === "idle");
  };
  const untilStored = (): Promise<void> => until("the server has all", isIdle, pollMs);
  return {
    storage: homes[1]!,
    pids: () => [laptop.pid(), server.pid()],
    ping: (member) => (member === 0 ? laptop : server).ask("GET", "system/ping"),
    isIdle,
    async upload(directory, files) {
      await share(directory);
      const isScanned = async (): Promise<boolean> => (await statusOf(laptop)).localFiles >= files;
      await until("the laptop has scanned all", isScanned, pollMs);
      await untilStored();
    },
    async sync() {
      await laptop.ask("POST", `db/scan?folder=${id}`);
      await untilStored();
    },
    storedSaves: async () => (await statusOf(server)).sequence,
    async replaceLaptop() {
      await first.stop();
      laptop = next;
      next.start();
      await untilConnected(next);
    },
    join: share,
  };
}

/** Coterie's machines, driven by the commands that a user runs. */
import { join } from "node:path";
import { coterieJson } from "../../../harness/coterie-command.ts";
import { connected } from "../../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon, root } from "../../../harness/daemon-process.ts";
import { until } from "../parts/folder-pairs.ts";
import { type Counters, folderName as name, type Machines } from "./machines.ts";

type KeeperList = { readonly keepers: readonly { readonly isSettled: boolean }[] };

const commandMinutes = 15;

async function stop(daemon: DaemonProcess): Promise<void> {
  daemon.askToStop();
  await daemon.ended;
}

export async function coterieMachines(
  folder: string,
  stack: AsyncDisposableStack,
  build: string,
): Promise<Machines> {
  const run = <Answer>(dataDir: string, ...words: string[]): Promise<Answer> =>
    coterieJson(words, { dataDir, build, endsWithinMs: (commandMinutes + 1) * 60_000 });
  const start = async (member: string, ...words: string[]): Promise<DaemonProcess> => {
    const dataDir = join(folder, member);
    const daemon = await launchDaemon({ dataDir, build, words: ["--name", member, ...words] });
    stack.defer(daemon.kill);
    return daemon;
  };
  let laptop = await start("laptop");
  const onLaptop = <Answer>(...words: string[]): Promise<Answer> =>
    run(laptop.info.dataDir, ...words, "--timeout", `${commandMinutes}m`);
  const admit = async (member: string, ...flags: string[]): Promise<DaemonProcess> => {
    const { ticket } = await onLaptop<{ ticket: string }>("invite", ...flags);
    const daemon = await start(member, "--join", ticket);
    await until(`the laptop knows ${member}`, async () => {
      const { members } = await laptop.client.request("GET /v1/members", { query: {} });
      return members.some((each) => each.name === member);
    });
    return daemon;
  };
  await run(join(folder, "server"), "config", "set", "keeper.quota", "200GiB");
  await onLaptop("network", "root-key"); // `sync` counts a sealed copy only afterwards.
  const server = await admit("server", "--untrusted");
  // Only a writer can seal to a new member, so the new laptop joins the network while the first one runs.
  for (const member of ["new-laptop", "guest"]) {
    const daemon = await admit(member);
    await connected(server, daemon);
    await stop(daemon);
  }

  const isSettled = async (): Promise<boolean> => {
    const { keepers } = await onLaptop<KeeperList>("keeper", "ls");
    return keepers.length === 1 && keepers[0]!.isSettled;
  };
  const untilSettled = (): Promise<void> => until("the copy is settled", isSettled, 500);
  const sync = async (): Promise<void> => {
    await onLaptop("sync", "--folder", name);
    await untilSettled();
  };
  const counters = async (): Promise<Counters> => {
    const all = (await laptop.client.request("GET /v1/status")).counters;
    return {
      blockBytes: all["keepers.block_bytes_sent"] ?? 0,
      checkpoints: all["keepers.checkpoints"] ?? 0,
    };
  };
  return {
    storage: join(server.info.dataDir, "sealed"),
    pids: () => [laptop.pid, server.pid],
    ping: (member) => (member === 0 ? laptop : server).client.request("GET /v1/id"),
    async isIdle() {
      const { folders } = await laptop.client.request("GET /v1/folders");
      return folders.every(({ state }) => state === "idle") && isSettled();
    },
    async upload(directory) {
      const flags = ["--name", name, "--write", "laptop,new-laptop"];
      // Syncthing and the last release send what `.gitignore` names.
      if (build === root) flags.push("--no-gitignore");
      await onLaptop("folder", "add", directory, ...flags);
      await onLaptop("keeper", "add", name, "server");
      await sync();
    },
    sync,
    storedSaves: async (bytes) => (await counters()).blockBytes / bytes,
    async replaceLaptop() {
      await stop(laptop);
      laptop = await start("new-laptop");
      await until("the new laptop knows the folder", async () => {
        const { others } = await laptop.client.request("GET /v1/folders");
        return others.some((each) => each.name === name);
      });
    },
    join: (directory) => onLaptop("folder", "join", name, directory),
    counters,
    async changeAccess(verb) {
      const flag = verb === "allow" ? "--read" : "--yes";
      await onLaptop("namespace", verb, `@${name}`, "guest", flag);
      await untilSettled();
    },
  };
}

/** Two daemons in network namespaces, on a link whose rate the kernel limits. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { enterNamespaceWords, holdNamespaces } from "../testnet/lab/netns/namespaces.ts";
import { joinFolder, treeOf, write } from "./folder-of-test.ts";
import { coterieJson } from "./coterie-command.ts";
import { connected, joining } from "./daemon-pair.ts";
import { type DaemonProcess, launchDaemon, until } from "./daemon-process.ts";

type SlowLink = {
  readonly kbit: number;
  readonly bytes: number;
  /** A shared file, keys of 1,000 bytes, or a folder with one large file and small ones. */
  readonly work: keyof typeof works;
  /** Only the main port is open. */
  readonly hasFirewall: boolean;
};

const firewall = `nft 'add table inet f; add chain inet f in { type filter hook input priority 0; };
  add rule inet f in tcp dport != 4001 tcp flags & (syn | ack) == syn drop'`;
const patienceMs = 600_000;
const works = { file: shareFile, import: importKeys, folder: syncFolder };

/** Meanwhile the sender writes a key every half second. */
export async function transferOverSlowLink(folder: string, link: SlowLink) {
  const holder = await holdNamespaces(2, process.env);
  const on = (index: number) => enterNamespaceWords(holder.process.pid, index);
  const shell = (index: number, script: string) =>
    execFileSync("env", [...on(index), "sh", "-c", `PATH=/usr/sbin:/sbin:$PATH; ${script}`], {
      encoding: "utf8",
    });
  const daemons: DaemonProcess[] = [];
  try {
    for (const index of [0, 1]) {
      shell(index, `tc qdisc add dev eth0 root tbf rate ${link.kbit}kbit burst 16k latency 100ms`);
      if (link.hasFirewall) shell(index, firewall);
      const ticket = daemons[0] ? await joining(daemons[0]) : [];
      const words = ["--listen", "/ip4/0.0.0.0/tcp/4001", "--name", `n${index}`, ...ticket];
      daemons.push(
        await launchDaemon({ dataDir: join(folder, `${index}`), through: on(index), words }),
      );
    }
    const [from, to] = daemons as [DaemonProcess, DaemonProcess];
    await connected(from, to);
    const startedMs = performance.now();
    const transfer = works[link.work](folder, link.bytes, from, to);
    const [ms, putsMs] = await Promise.all([
      transfer.then(() => Math.round(performance.now() - startedMs)),
      putUntil(transfer, from, to),
    ]);
    let suspicions = 0;
    for (const { client } of daemons) {
      const { counters } = await client.request("GET /v1/status");
      suspicions += (counters["membership.suspected"] ?? 0) + (counters["net.ping_timeouts"] ?? 0);
    }
    const [{ bytes }] = JSON.parse(shell(0, "tc -s -j qdisc show dev eth0"));
    return { ms, putsMs, suspicions, sentBytes: Number(bytes) };
  } finally {
    await Promise.all(daemons.map((daemon) => daemon.kill()));
    await holder.stop();
  }
}

async function shareFile(folder: string, bytes: number, from: DaemonProcess, to: DaemonProcess) {
  const [original, path] = [join(folder, "original"), join(folder, "copy")];
  writeFileSync(original, randomBytes(bytes));
  const { root } = await coterieJson<{ root: string }>(["share", "add", original], from.info);
  const progress = to.client.stream("POST /v1/files/{what}/get", { what: root, query: { path } });
  for await (const { result } of progress) if (result !== undefined) break;
  if (!readFileSync(path).equals(readFileSync(original))) throw new Error("the copy differs");
}

async function importKeys(_folder: string, bytes: number, from: DaemonProcess, to: DaemonProcess) {
  const lines = Array.from({ length: bytes / 1_000 }, (_, index) =>
    JSON.stringify({ key: `${index}`, valueBase64: randomBytes(1_000).toString("base64") }),
  );
  await coterieJson(["kv", "import", "-n", "bulk", "-"], { ...from.info, input: lines.join("\n") });
  const hasAll = async () => {
    const { state } = await to.client.request("GET /v1/status");
    return state.namespaces.some(({ name, values }) => name === "bulk" && values === lines.length);
  };
  await until("all keys have arrived", hasAll, patienceMs);
}

async function syncFolder(folder: string, bytes: number, from: DaemonProcess, to: DaemonProcess) {
  const [original, copy] = [join(folder, "original"), join(folder, "copy")];
  const small = Array.from({ length: 50 }, (_, at) => [`${at}`, randomBytes(bytes / 200)]);
  write(original, { large: randomBytes(0.75 * bytes), ...Object.fromEntries(small) });
  await from.client.request("POST /v1/folders/{name}", { name: "f", json: { path: original } });
  await joinFolder(to, "f", copy);
  const wanted = treeOf(original);
  const hasAll = () => readdirSync(copy).length === readdirSync(original).length;
  await until("all files have arrived", async () => hasAll(), patienceMs);
  if (!isDeepStrictEqual(treeOf(copy), wanted)) throw new Error("the copy differs");
}

async function putUntil(end: Promise<unknown>, from: DaemonProcess, to: DaemonProcess) {
  const times: number[] = [];
  while (await Promise.race([sleep(500, true), end.then(() => false)])) {
    const key = { ns: "default", key: `put-${times.length}` };
    const startedMs = performance.now();
    await from.client.request("PUT /v1/kv/{ns}/{key}", {
      ...key,
      type: "application/json",
      body: "1",
    });
    const hasArrived = () =>
      to.client.request("GET /v1/kv/{ns}/{key}", key).then(Boolean, () => false);
    await until("the put has arrived", hasArrived, patienceMs);
    times.push(Math.round(performance.now() - startedMs));
  }
  return times;
}

/** Coterie's daemons and OrbitDB's peers behind one interface, so that both run the same workloads. */
import { on } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { stripTypeScriptTypes } from "node:module";
import { join } from "node:path";
import { NodeClient } from "../../../src/client/node-client.ts";
import { joining } from "../../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon } from "../../../harness/daemon-process.ts";
import { startProgram } from "../../support/comparison.ts";
import { putTo, value } from "../../support/http.ts";
import { watchOn } from "../parts/writes.ts";
import type { Entry, PeerAddress, PeerOptions, Report, Request } from "./peer.ts";

export type Replica = {
  readonly pid: number;
  /** Writes one key after another. */
  putEach(keys: readonly string[]): Promise<unknown>;
  /** Takes all keys that the node should have. The last is the latest write of the node that it waits for. */
  untilHas(keys: readonly string[]): Promise<void>;
  list(): Promise<readonly Entry[]>;
};

/** Returns a function that starts a node, which joins those that it has started before. */
export type System = (folder: string, stack: AsyncDisposableStack) => () => Promise<Replica>;

const reportWithinMs = 900_000;

export const coterie: System = (folder, stack) => {
  const daemons: DaemonProcess[] = [];
  return async () => {
    const name = `n${daemons.length}`;
    const words = ["--name", name, ...(daemons[0] ? await joining(daemons[0]) : [])];
    const daemon = await launchDaemon({ dataDir: join(folder, name), words });
    stack.defer(daemon.kill);
    daemons.push(daemon);
    const { socketPath } = daemon.info;
    const seen = await watchOn(socketPath);
    return {
      pid: daemon.pid,
      async putEach(keys) {
        for (const key of keys) await putTo(socketPath, key);
      },
      untilHas: (keys) => seen(keys.length),
      list: () => Array.fromAsync(new NodeClient(daemon.client).list("default")),
    };
  };
};

export function orbitDb(loader: string): System {
  return (folder, stack) => {
    // If a peer stripped its own types, the parser would count towards its memory.
    const program = join(folder, "peer.mjs");
    const source = readFileSync(join(import.meta.dirname, "peer.ts"), "utf8");
    writeFileSync(program, stripTypeScriptTypes(source));
    const others: PeerAddress[] = [];
    return async () => {
      const directory = join(folder, `n${others.length}`);
      const options = { loader, directory, value, others };
      const { address, ...replica } = await startPeer(stack, program, options);
      others.push(address);
      return replica;
    };
  };
}

async function startPeer(
  stack: AsyncDisposableStack,
  program: string,
  options: PeerOptions,
): Promise<Replica & { readonly address: PeerAddress }> {
  const words = [program, JSON.stringify(options)];
  const child = startProgram(stack, process.execPath, words, ["ignore", 2, 2, "ipc"]);
  const updated = new Set<string>();
  child.on("message", (report: Report) => {
    if (report.type === "update") updated.add(report.key);
  });
  async function next<Type extends Report["type"]>(
    type: Type,
  ): Promise<Extract<Report, { type: Type }>> {
    const signal = AbortSignal.timeout(reportWithinMs);
    for await (const [report] of on(child, "message", { signal, close: ["exit"] }))
      if (report.type === type) return report;
    throw new Error(`an OrbitDB peer ended before it reported "${type}"`);
  }
  const send = (request: Request): boolean => child.send(request);
  const { address } = await next("ready");
  return {
    address,
    pid: child.pid!,
    putEach(keys) {
      send({ type: "put", keys });
      return next("written");
    },
    // OrbitDB reports a new head after it has fetched the head's ancestors, but does not report those.
    async untilHas(keys) {
      while (!updated.has(keys.at(-1)!)) await next("update");
    },
    async list() {
      send({ type: "list" });
      return (await next("listed")).entries;
    },
  };
}

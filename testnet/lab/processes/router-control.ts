/** Starts the process of Maelstrom's router, and calls it: one connection for each call. */
import { closeSync, existsSync, openSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import type { CommandContext } from "../../../src/cli/context.ts";
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";
import { startInBackground } from "../background-process.ts";
import { sharedAddress } from "./launch.ts";
import { readRecord, routerSocketName } from "../record/testnet.ts";

/** Why a test cannot continue. It has `failed` if a program is to blame. */
export type RouterProblem = { readonly verdict: "failed" | "inconclusive"; readonly text: string };

export type RouterStatus = {
  readonly problem: RouterProblem | null;
  /** Examples of messages that Maelstrom would refuse. */
  readonly refusals?: readonly string[];
  /** Examples of requests that did not succeed. */
  readonly notes: readonly string[];
  /** The rate that the clients achieved. */
  readonly requestsPerSecond: number;
  /** The longest delay that the router added. */
  readonly lagMs: number;
};

export type RouterApi = {
  /** Resolves when the programs of these nodes are on record. They are initialized afterwards. */
  start(indexes: readonly number[]): Promise<null>;
  /** Resolves when the clients have begun, and never after a problem. */
  waitUntilStarted(): Promise<null>;
  /** Applies the partitions and link faults on record. See `Healing` for why this can take a moment. */
  applyFaults(): Promise<null>;
  /** While polling, clients only read. Every earlier write is in the history when this returns. */
  setPolling(isPolling: boolean): null;
  /** Lets the open requests end, and resolves with the number of operations so far. */
  stopLoad(): Promise<number>;
  /** See `Load.finish`. Nothing is routed afterwards. */
  finish(recoveryMs: number): Promise<string[]>;
  status(): RouterStatus;
};

export type RouterCall = {
  readonly token: string;
  readonly method: keyof RouterApi;
  readonly argument: unknown;
};
export type RouterAnswer = { readonly value: unknown } | { readonly error: string };

/** The router gets `settings` as JSON, and puts itself on record. */
export async function startRouter(
  { io }: CommandContext,
  dir: string,
  settings: object,
): Promise<void> {
  const words = [io.script, "testnet", "router", "--dir", dir, JSON.stringify(settings)];
  const router = await startInBackground([process.execPath, ...words], io.env);
  if (router === undefined) throw new CoterieError("INTERNAL", "the router did not start");
  await router.release();
}

/** The path of the router's Unix socket, given a descriptor of the testnet's folder, whose own path may be too long. Linux only. */
export function routerSocketPath(folder: number): string {
  return `/proc/self/fd/${folder}/${routerSocketName}`;
}

/** Steps in network namespaces cannot reach the router's port, so there it also has a Unix socket. */
function connectToRouter(dir: string, port: number): Socket {
  if (!existsSync(join(dir, routerSocketName))) return connect({ host: sharedAddress, port });
  const folder = openSync(dir, "r");
  return connect(routerSocketPath(folder)).once("close", () => closeSync(folder));
}

/** Throws `INCONCLUSIVE`, since a broken router says nothing about the program. */
export async function callRouter<Method extends keyof RouterApi>(
  dir: string,
  method: Method,
  ...[argument]: Parameters<RouterApi[Method]>
): Promise<Awaited<ReturnType<RouterApi[Method]>>> {
  const { port, token } = readRecord(dir).record.router!;
  const socket = connectToRouter(dir, port);
  socket.end(JSON.stringify({ token, method, argument } satisfies RouterCall));
  const answer = (await json(socket).catch((error: unknown) => ({
    error: `its process has ended (${toCoterieError(error).message})`,
  }))) as RouterAnswer;
  if ("error" in answer)
    throw new CoterieError("INCONCLUSIVE", `the router failed: ${answer.error}`);
  return answer.value as Awaited<ReturnType<RouterApi[Method]>>;
}

/** A router that has ended is a problem too. */
export function routerStatus(dir: string): Promise<RouterStatus> {
  return callRouter(dir, "status").catch((error: unknown) => {
    const problem = { verdict: "inconclusive", text: toCoterieError(error).message } as const;
    return { problem, notes: [], requestsPerSecond: 0, lagMs: 0 };
  });
}

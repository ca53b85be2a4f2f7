/** Starts three nodes of a system, with a program on one and a consumer on another. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { root, until } from "../../../../harness/daemon-process.ts";
import { startProgram } from "../../../support/comparison.ts";
import { formGroup, untilListed } from "../../../support/daemon-group.ts";
import { clientUrl, etcdLeader, etcdMembers, etcdWords } from "../etcd.ts";
import { groupSize } from "./coterie-driver.ts";
import type { Commands, Reply } from "./program.ts";

export type Program = {
  readonly pid: number;
  /** One request at a time. */
  ask<Name extends keyof Commands>(
    name: Name,
    ...given: Parameters<Commands[Name]>
  ): Promise<Awaited<ReturnType<Commands[Name]>>>;
};

export type System = {
  readonly program: Program;
  readonly consumer: Program;
  /** The other processes. */
  readonly nodes: readonly { readonly pid: number }[];
};

export type Start = (folder: string, stack: AsyncDisposableStack) => Promise<System>;

const replyMsMax = 900_000;

export async function startDriver(
  stack: AsyncDisposableStack,
  ...words: string[]
): Promise<Program> {
  const child = fork(join(import.meta.dirname, "program.ts"), words, { serialization: "advanced" });
  const gone = new AbortController();
  const exited = once(child, "exit").then(() => gone.abort());
  stack.defer(async () => {
    child.kill("SIGKILL");
    await exited;
  });
  const reply = async (withinMs: number): Promise<any> => {
    const signal = AbortSignal.any([gone.signal, AbortSignal.timeout(withinMs)]);
    const [{ result, error }] = (await once(child, "message", { signal }).catch(() => [
      { error: `the program ${gone.signal.aborted ? "has ended" : "does not answer"}` },
    ])) as [Reply];
    if (error !== undefined) throw new Error(error);
    return result;
  };
  await reply(replyMsMax);
  return {
    pid: child.pid!,
    ask(name, ...given) {
      child.send({ name, given });
      return reply(replyMsMax);
    },
  };
}

export function connected(build: string): Start {
  return async (folder, stack) => {
    const nodes = await formGroup(folder, stack, groupSize, build);
    const on = (index: number): Promise<Program> =>
      startDriver(stack, "coterie", build, nodes[index]!.info.dataDir);
    return { nodes, program: await on(0), consumer: await on(1) };
  };
}

export const embedded: Start = async (folder, stack) => {
  const nodes = await formGroup(folder, stack, groupSize - 1);
  const { ticket } = await nodes[0]!.client.request("POST /v1/invite", { query: { admin: true } });
  const program = await startDriver(stack, "coterie", root, join(folder, "embedded"), ticket);
  await untilListed(nodes, "alive", groupSize);
  return {
    nodes,
    program,
    consumer: await startDriver(stack, "coterie", root, nodes[1]!.info.dataDir),
  };
};

/** The program uses the leader, where etcd is fastest. */
export function etcd(loader: string): Start {
  return async (folder, stack) => {
    const nodes = etcdMembers.map((index) => ({
      pid: startProgram(stack, "etcd", etcdWords(folder, index)).pid!,
    }));
    await until("etcd has a leader", async () => (await etcdLeader()) >= 0);
    const leader = await etcdLeader();
    const on = (index: number): Promise<Program> =>
      startDriver(stack, "etcd", loader, clientUrl(index % nodes.length));
    return { nodes, program: await on(leader), consumer: await on(leader + 1) };
  };
}

export const gossipsub: Start = async (_folder, stack) => {
  const third = await startDriver(stack, "gossipsub", "25000");
  const consumer = await startDriver(stack, "gossipsub", "25001", "25000");
  const program = await startDriver(stack, "gossipsub", "25002", "25001", "25000");
  await sleep(3_000); // Heartbeats form the mesh.
  return { nodes: [third], program, consumer };
};

/** Starts the process of `forwarder.ts`, and tells it of changes. */
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";
import { type BackgroundProcess, startInBackground } from "../background-process.ts";
import { sharedAddress } from "../processes/launch.ts";
import type { Env } from "../netns/namespaces.ts";
import type { Forwarder } from "../record/schema.ts";

const applyMs = 5_000;

/** Each pair of them has a port. */
const nodesMax = 50;

type ForwarderOptions = {
  /** Of the testnet, which may not exist yet. */
  readonly dir: string;
  readonly nodes: number;
  /** The script `coterie`. */
  readonly launcher: string;
  readonly env: Env;
};

export async function startForwarder({
  dir,
  nodes,
  launcher,
  env,
}: ForwarderOptions): Promise<BackgroundProcess & { readonly forwarder: Forwarder }> {
  if (nodes > nodesMax) {
    throw new CoterieError("USAGE", `on loopback, a program can run on at most ${nodesMax} nodes`, {
      hint: "network namespaces (Linux) allow more: --net netns",
    });
  }
  const words = [launcher, "testnet", "forwarder", "--dir", dir, "-n", String(nodes)];
  const started = await startInBackground([process.execPath, ...words], env);
  if (started === undefined) {
    throw new CoterieError("INTERNAL", "the process that connects the programs did not start");
  }
  const listening = JSON.parse(started.ready) as Omit<Forwarder, "process">;
  return { ...started, forwarder: { process: started.process, ...listening } };
}

/** Resolves when the process keeps to the faults on record. Throws `PARTIAL`. */
export async function applyForwardedFaults({ control: port }: Forwarder): Promise<void> {
  const socket = connect({ host: sharedAddress, port });
  const timer = setTimeout(() => void socket.destroy(new Error("it does not answer")), applyMs);
  const problem = await text(socket).catch((error: unknown) => toCoterieError(error).message);
  clearTimeout(timer);
  if (problem === "") return;
  const message = `the process that connects the programs did not apply the change: ${problem}`;
  throw new CoterieError("PARTIAL", message, {
    hint: "run the same command again; if the process was killed, start a new testnet",
  });
}

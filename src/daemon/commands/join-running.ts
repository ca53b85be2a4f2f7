/** `coterie join` while the daemon runs. The daemon does the work, and completes it even if this command ends. */
import { warnOfTakenName } from "./taken-name.ts";
import type { CommandContext } from "../../cli/context.ts";
import { ProgressLine } from "../../cli/output.ts";
import { CoterieError, exitCodes } from "../../core/errors.ts";
import { waitUntil } from "../../host/wait.ts";
import type { Loss } from "../../features/safety/losses/loss-schema.ts";
import { withLosses } from "../../features/safety/losses/losses.ts";
import type {
  JoinAnswer,
  JoinProgress,
  JoinRequest,
} from "../../features/framework/join-schema.ts";
import { reportAdmission, warnOfWrongClock } from "./lifecycle.ts";
import { joinMessages, printNode, printPrevious } from "./node-text.ts";
import { isAbsent } from "./stop-commands.ts";

/** For each step of the daemon besides the admission: stopping, starting, and copying keys. */
const stepMs = 60_000;
const pollMs = 100;
const seeLog = "see: coterie logs --level warn";

/** Resolves with the exit code. */
export async function joinRunning(
  call: CommandContext,
  request: JoinRequest,
  losses: readonly Loss[],
): Promise<number> {
  const { client, io, out } = call;
  const timeoutMs = (request.timeoutMs ?? 0) + stepMs;
  const line = new ProgressLine(io.stderr);
  line.show(() => "asking the network to admit this node");
  const { outcome, network } = await client
    .request("POST /v1/join", { json: request, timeoutMs })
    .finally(() => line.clear());
  await untilSwitched(call, network);
  const isNew = outcome === "joined";
  const isAdmitted = isNew || (await reportAdmission(call, true));
  const { previous, problem } = isNew || request.keys === "bring" ? await untilBrought(call) : none;
  const { peerId, name } = await client.request("GET /v1/id");
  const info = { peerId, name, network, dataDir: call.dataDir, outcome };
  if (out.json) await out.printJson(withLosses({ ...info, ...previous }, losses));
  else {
    await printNode(call, joinMessages[outcome], info);
    if (previous !== undefined) await printPrevious(call, previous);
  }
  if (problem !== undefined) {
    throw new CoterieError("PARTIAL", `the node has joined, but keys are missing: ${problem}`, {
      hint: "to try again, run: coterie restart",
    });
  }
  if (isAdmitted) await Promise.all([warnOfWrongClock(call), warnOfTakenName(call)]);
  return isAdmitted && !isPending(previous) ? exitCodes.ok : exitCodes.partial;
}

const none: JoinProgress = { switching: false };

function isPending(previous: JoinProgress["previous"]): boolean {
  return previous?.keys === "bring" && previous.brought === undefined;
}

async function untilSwitched(
  { client }: CommandContext,
  network: JoinAnswer["network"],
): Promise<void> {
  const hasStarted = async (): Promise<boolean> => {
    try {
      return !(await client.request("GET /v1/join")).switching;
    } catch (error) {
      if (isAbsent(error)) return false;
      throw error;
    }
  };
  if (!(await waitUntil(hasStarted, { timeoutMs: stepMs, everyMs: pollMs }))) {
    throw new CoterieError("TIMEOUT", "the daemon did not restart in time", { hint: seeLog });
  }
  if ((await client.request("GET /v1/id")).network.id === network.id) return;
  throw new CoterieError("INTERNAL", "the daemon has stayed in its network", { hint: seeLog });
}

/** The progress when the keys are copied, or when that takes too long to wait for. */
async function untilBrought(call: CommandContext): Promise<JoinProgress> {
  const line = new ProgressLine(call.io.stderr);
  let progress = none;
  const hasEnded = async (): Promise<boolean> => {
    progress = await call.client.request("GET /v1/join");
    if (progress.problem !== undefined || !isPending(progress.previous)) return true;
    line.show(() => "syncing, then copying keys; this continues after Ctrl-C");
    return false;
  };
  const timeoutMs = call.timeoutMs(stepMs);
  await waitUntil(hasEnded, { timeoutMs, everyMs: pollMs }).finally(() => line.clear());
  return progress;
}

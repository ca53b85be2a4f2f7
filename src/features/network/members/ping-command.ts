import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, humanDuration, shortPeerId } from "../../../cli/format.ts";
import { countTo } from "../../../cli/options.ts";
import { CoterieError, exitCodes, toCoterieError } from "../../../core/errors.ts";
import { pathText } from "./commands.ts";
import type { FailedPath, Peer } from "./routes.ts";

const countMax = 10_000;
const intervalMs = 1_000;
/** These may be gone at the next ping. Other errors, such as an unknown name, stay. */
const lostCodes: readonly string[] = ["UNREACHABLE", "TIMEOUT"];

export function pingCommand(command: Command): void {
  command
    .description(
      "Connects to the member if necessary. The path is `direct`, `punched` (direct, by hole punching), `websocket`, `public-dht` or the member that relays the connection. Unless a direct path works, it also lists the paths that failed, and why. With --address and a peer id, it also reaches a machine that has a ticket but cannot dial this node, which then admits it.",
    )
    .argument("<member>", "its name or peer id")
    .option("-c, --count <n>", "how many pings, one a second (4)", countTo(countMax))
    .option(
      "--address <address>",
      "dial it there first: HOST (its rendezvous port), HOST:PORT or a wss:// URL",
    )
    .examples(
      "coterie ping laptop",
      "coterie ping nas --address 192.168.1.20",
      "coterie ping laptop --count 1 --json",
    )
    .run(ping);
}

type Ping = Peer | { readonly error: string };

async function ping(
  call: CommandContext,
  member: string,
  { count = 4, address }: { readonly count?: number; readonly address?: string },
): Promise<number> {
  const { out } = call;
  const startedMs = performance.now();
  const pings: Ping[] = [];
  while (pings.length < count) {
    if (pings.length > 0) await sleep(intervalMs);
    const needsAddress = address !== undefined && pings.every((one) => "error" in one);
    const result = await pingOnce(call, { member, ...(needsAddress && { address }) });
    pings.push(result);
    if (!out.json) await out.printWrapped(escapeText(pingText(result)));
  }
  const failedPaths = await failedPathsTo(call, member);
  const tookMs = performance.now() - startedMs;
  if (out.json) await out.printJson({ pings, failedPaths });
  else
    for (const failed of failedPaths)
      await out.printWrapped(escapeText(failureText(failed, tookMs)));
  const answered = pings.filter((one) => !("error" in one)).length;
  out.noteOnTerminal(`${answered} of ${count} answered`);
  if (answered > 0) return exitCodes.ok;
  throw new CoterieError("UNREACHABLE", `${member} does not answer`, {
    hint: call.runnable("find out why with: coterie doctor"),
  });
}

async function pingOnce(
  { client }: CommandContext,
  json: { member: string; address?: string },
): Promise<Ping> {
  try {
    return await client.request("POST /v1/ping", { json });
  } catch (error) {
    const { code, message } = toCoterieError(error);
    if (!lostCodes.includes(code)) throw error;
    return { error: message };
  }
}

async function failedPathsTo({ client }: CommandContext, member: string): Promise<FailedPath[]> {
  try {
    return (await client.request("GET /v1/failed-paths", { query: { member } })).failedPaths;
  } catch (error) {
    if (toCoterieError(error).code === "NOT_FOUND") return []; // The peer has not joined yet.
    throw error;
  }
}

/** A failure from before the command shows its age, so that it does not pass for a new result. */
function failureText(failed: FailedPath, commandMs: number): string {
  const { ageMs = 0 } = failed;
  const age = ageMs > commandMs ? ` (${humanDuration(ageMs)} ago)` : "";
  const names = { direct: failed.address, punched: "hole punching", relayed: pathText(failed) };
  return `tried ${names[failed.path]}: ${failed.reason}${age}${failed.hint ? `; ${failed.hint}` : ""}`;
}

function pingText(result: Ping): string {
  if ("error" in result) return `no answer: ${result.error}`;
  const { name, peerId, proxy, rttMs } = result;
  const through = proxy === undefined ? "" : ` through the proxy ${proxy}`;
  return `${name ?? shortPeerId(peerId)}: ${rttMs?.toFixed(1)} ms, ${pathText(result)}${through}, ${result.address}`;
}

import type { Command } from "../../../cli/command.ts";
import { readForNote } from "../../../cli/confirmations.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { humanDuration } from "../../../cli/format.ts";
import { parseDurationOption } from "../../../cli/options.ts";
import { stopSignals } from "../../../cli/stop-signals.ts";
import { CoterieError, exitCodes, toCoterieError } from "../../../core/errors.ts";
import { checkProgram } from "../../../host/process/run-command.ts";
import { msWithSleep } from "../../../host/system.ts";
import { waitForLease } from "./leases/lease-holder.ts";
import { leaseRequests } from "./leases/lease-requests.ts";
import { runLeasedProgram } from "./leases/leased-program.ts";
import { councilLimits } from "./limits.ts";
import type { LeaseStatusView } from "./routes.ts";

type LeaseOptions = {
  readonly council?: string;
  readonly ttl?: number;
  readonly wait?: boolean;
  readonly token?: string;
};

const leaseRoute = "PUT /v1/councils/{council}/leases/{name}";

export function leaseCommands(lease: Command): void {
  lease.synonyms({ get: "acquire", lock: "run", take: "acquire", unlock: "release" });
  const add = (name: string, summary: string): Command =>
    lease
      .command(name)
      .summary(summary)
      .argument("<name>", "name of the lease")
      .option("--council <name>", "the council (main)");
  const ttl = ["--ttl <time>", "how long it lasts without renewal (30s)"] as const;
  const token = ["--token <token>", "the token printed by coterie lease acquire"] as const;
  add("run", "run a command on one machine at a time")
    .description(
      "Waits its turn for the lease, at most for --timeout, runs the command, and renews the lease meanwhile. If that is not possible, it ends the command and its child processes before another machine can have the lease, and the exit code is 7. Otherwise it is that of the command. COTERIE_FENCE holds the fencing token: a machine that slept or was paused may still run the command for a moment, so what it writes to should refuse numbers smaller than the largest it has seen.",
    )
    .argument("<command...>", "the program and its arguments, after --")
    .option(...ttl, parseDurationOption)
    .option("--no-wait", "exit with 1 if the lease is held")
    .examples(
      "coterie lease run migration -- ./migrate.sh",
      "coterie lease run printer --ttl 10s -- lp a.pdf",
    )
    .run(run);
  add("acquire", "acquire a lease if it is free")
    .description(
      "The lease expires unless it is renewed. The exit code is 1 if it is already held, or others are waiting for it.",
    )
    .option(...ttl, parseDurationOption)
    .examples("coterie lease acquire migration --ttl 5m --json")
    .run(acquire);
  add("renew", "renew a lease")
    .option(...token)
    .option("--ttl <time>", "how long it lasts from now on (as before)", parseDurationOption)
    .examples("coterie lease renew migration --token TOKEN")
    .run(renew);
  add("release", "release a lease")
    .option(...token)
    .examples("coterie lease release migration --token TOKEN")
    .run(release);
  lease
    .command("ls")
    .summary("list the leases and who holds them")
    .option("--council <name>", "the council (main)")
    .examples("coterie lease ls")
    .run(list);
}

async function acquire(
  { client, out }: CommandContext,
  name: string,
  { council = "main", ttl }: LeaseOptions,
): Promise<void> {
  const json = ttl === undefined ? {} : { ttlMs: ttl };
  const lease = await client.request(leaseRoute, { council, name, json });
  if (out.json) return out.printJson(lease);
  await out.printLine(lease.token);
  out.noteOnTerminal(`fencing token ${lease.fence}; expires in ${humanDuration(lease.ttlMs)}`);
}

async function renew(
  { client, out }: CommandContext,
  name: string,
  { council = "main", token = missingToken(), ttl }: LeaseOptions,
): Promise<void> {
  const json = ttl === undefined ? { token } : { token, ttlMs: ttl };
  const lease = await client.request(leaseRoute, { council, name, json });
  if (out.json) return out.printJson(lease);
  out.noteOnTerminal(`renewed for ${humanDuration(lease.ttlMs)}`);
}

async function release(
  call: CommandContext,
  name: string,
  { council = "main", token = missingToken() }: LeaseOptions,
): Promise<void> {
  const { client, out } = call;
  const before = await readForNote(call, () =>
    client.request("GET /v1/councils/{council}/leases", { council }),
  );
  const route = "DELETE /v1/councils/{council}/leases/{name}";
  const answer = await client.request(route, { council, name, query: { token } });
  if (out.json) return out.printJson(answer);
  if (before?.leases.every((lease) => lease.name !== name))
    out.note(`nobody held the lease ${name} in council ${council}`);
}

function missingToken(): never {
  const hint = "coterie lease acquire prints it";
  throw new CoterieError("USAGE", "--token is missing", { hint });
}

async function list(
  { client, out }: CommandContext,
  { council = "main" }: LeaseOptions,
): Promise<void> {
  const { leases } = await client.request("GET /v1/councils/{council}/leases", { council });
  if (out.json) return out.printJson({ leases });
  const holder = ({ holderName, holder: peer }: LeaseStatusView): string => holderName ?? peer;
  await out.printTable(
    [
      { title: "LEASE", plain: ({ name }) => name },
      { title: "HOLDER", plain: holder, widthMax: 24 },
      { title: "FENCE", plain: ({ fence }) => String(fence), right: true },
      {
        title: "FREE IN",
        plain: ({ leftMs }) => String(Math.round(leftMs)),
        human: ({ leftMs }) => (leftMs === 0 ? "now" : humanDuration(leftMs)),
        right: true,
      },
    ],
    leases,
  );
  if (leases.length === 0) out.noteOnTerminal("nobody holds a lease");
}

async function run(
  { client, io, options, out }: CommandContext,
  name: string,
  command: readonly string[],
  { council = "main", ttl = councilLimits.leaseMsDefault, wait = true }: LeaseOptions,
): Promise<number> {
  await checkProgram(command[0] ?? "", process.cwd(), io.env["PATH"] ?? "");
  const waiter = crypto.randomUUID();
  const holder = leaseRequests(client, { council, name, ttlMs: ttl, waiter }, msWithSleep);
  const stopped = stopSignals();
  const { timeout } = options;
  const late = timeout === undefined ? [] : [AbortSignal.timeout(timeout)];
  let reason = "";
  const onWait = (error: Error): void => {
    if (!wait) throw error;
    if (error.message !== reason) out.noteUnlessJson(`waiting: ${error.message}`);
    reason = error.message;
  };
  const waiting = AbortSignal.any([stopped, ...late]);
  const lease = await waitForLease(holder, onWait, waiting).catch((error: unknown) => {
    if (stopped.aborted) return undefined;
    throw waiting.aborted ? new CoterieError("TIMEOUT", reason) : error;
  });
  if (lease === undefined) return Number(stopped.reason);
  try {
    if (stopped.aborted) return Number(stopped.reason);
    const env = { ...io.env, COTERIE_FENCE: String(lease.fence) };
    const onSurvivors = (problem: string): void => out.note(`warning: ${problem}`);
    const result = await runLeasedProgram({ command, env, stopped, onSurvivors }, holder, lease);
    if (typeof result === "number") return result;
    const outcome =
      result === "ended" ? "so the command was terminated" : "but the command is still running";
    out.note(`error: the lease ${name} could not be renewed, ${outcome}`);
    return exitCodes.noQuorum;
  } finally {
    await holder.release(lease.token).catch((error: unknown) => {
      out.noteUnlessJson(
        `could not release the lease, so it will expire: ${toCoterieError(error).message}`,
      );
    });
  }
}

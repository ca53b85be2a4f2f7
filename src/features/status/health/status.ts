/** `coterie status`: an overview on a terminal, and the page of details elsewhere. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { parseDurationOption } from "../../../cli/options.ts";
import { CoterieError } from "../../../core/errors.ts";
import { type AmendHealth, checkHealth } from "./check-command.ts";
import type { Status } from "./schema.ts";
import { detailLines, statusPage } from "./status-details.ts";
import { overviewLines } from "./status-overview.ts";
import { withOlderDaemonProblem } from "./older-daemon-problem.ts";

export function statusCommand(command: Command, amend: AmendHealth): void {
  command
    .description(
      "On a terminal, shows the verdict, the members, the folders, and problems with their fixes. Piped output has the verdict and the details of --verbose. With --all, --check fails if a member is unhealthy, silent or has failed; one that is offline or too old to answer fails it only if you name it.",
    )
    .argument("[member]", "ask this member instead: its name or peer id")
    .option("-a, --all", "ask every member for its verdict and problems")
    .option("-v, --verbose", "also show ids, addresses, paths and counters")
    .option("--check", "run a health check; the exit code is 1 if unhealthy")
    .option("-w, --watch", "refresh until Ctrl-C")
    .option("--interval <time>", "time between refreshes (2s)", parseDurationOption)
    .examples(
      "coterie status",
      "coterie status --check",
      "coterie status --all",
      "coterie status nas",
      "coterie status --watch --interval 1s",
    )
    .run((call, member: string | undefined, options: StatusOptions) =>
      showStatus(call, member, options, amend),
    );
}

type StatusOptions = {
  readonly all?: boolean;
  readonly verbose?: boolean;
  readonly check?: boolean;
  readonly watch?: boolean;
  readonly interval?: number;
};

/** The forms of output, about this node or about members. */
export type StatusView = {
  json(): Promise<object>;
  lines(): Promise<string[]>;
  /** Prints the verdict, and resolves with the exit code. */
  check(): Promise<number>;
};

async function showStatus(
  call: CommandContext,
  member: string | undefined,
  { all, verbose = false, check, watch, interval = 2_000 }: StatusOptions,
  amend: AmendHealth,
): Promise<number | void> {
  if (all && member !== undefined) throw new CoterieError("USAGE", "give either a member or --all");
  const view =
    all || member !== undefined
      ? (await import("./group-command.ts")).groupView(call, member, verbose)
      : ownView(call, verbose, amend);
  if (check) return view.check();
  if (watch) return watchStatus(call, interval, view);
  const { out } = call;
  return out.json ? out.printJson(await view.json()) : out.write(textOf(await view.lines()));
}

function requestStatus({ client }: CommandContext): Promise<Status> {
  return client.request("GET /v1/status", { query: { verdict: true } });
}

function ownView(call: CommandContext, verbose: boolean, amend: AmendHealth): StatusView {
  return {
    json: () => requestStatus(call),
    lines: () => pageLines(call, verbose, amend),
    check: () => checkHealth(call, amend),
  };
}

const pageColumnsMax = 100;

async function pageLines(
  call: CommandContext,
  verbose: boolean,
  amend: AmendHealth,
): Promise<string[]> {
  const { client, out } = call;
  const [status, lists] = await Promise.all([
    requestStatus(call),
    out.tty && Promise.all([client.request("GET /v1/members"), client.request("GET /v1/peers")]),
  ]);
  const verdict = status.verdict ?? (await client.request("GET /v1/health"));
  const health = await amend(call, await withOlderDaemonProblem(verdict, status));
  const look = { columns: 80, rows: 24, now: Date.now(), paint: out.paint };
  const runnable = (text: string): string => call.runnable(text);
  if (lists === false) return statusPage(health, status, look, runnable);
  const [{ members }, { peers }] = lists;
  const screen = { ...look, columns: Math.min(out.columns, pageColumnsMax), rows: out.rows };
  const overview = overviewLines({ health, status, members, peers }, { ...screen, runnable });
  return verbose ? [...overview, "", ...detailLines(status, screen)] : overview;
}

const textOf = (lines: readonly string[], end = "\n"): string => lines.join(end) + end;

const hideCursor = "\u001b[?25l";
const showCursor = "\u001b[?25h";
const cursorHome = "\u001b[H";
const clearToEnd = "\u001b[J";
const clearLineEnd = "\u001b[K\n";

/** Ctrl-C ends the process as it would without us, once the cursor is back. */
function restoreCursorOnExit(call: CommandContext): void {
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    process.once(signal, () => {
      call.io.stdout.write(showCursor);
      process.kill(process.pid, signal);
    });
  }
  process.once("exit", () => call.io.stdout.write(showCursor));
}

async function watchStatus(
  call: CommandContext,
  intervalMs: number,
  view: StatusView,
): Promise<never> {
  const { out } = call;
  const redraw = out.tty && !out.json;
  if (redraw) {
    restoreCursorOnExit(call);
    await out.write(`${hideCursor}${cursorHome}${clearToEnd}`);
  }
  for (;;) {
    if (out.json) await out.printJsonLine(await view.json());
    else if (!redraw) await out.write(`${textOf(await view.lines())}\n`);
    else {
      const lines = (await view.lines()).slice(0, out.rows - 1);
      await out.write(`${cursorHome}${textOf(lines, clearLineEnd)}${clearToEnd}`);
    }
    await sleep(intervalMs);
  }
}

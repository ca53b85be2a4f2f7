/** `coterie status`: an overview on a terminal, and the page of details elsewhere. */
import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { parseDurationOption } from "../../cli/options.ts";
import { checkHealth } from "./check-command.ts";
import { detailLines, statusPage } from "./status-details.ts";
import { overviewLines } from "./status-overview.ts";
import { askDoctor, problemsOf } from "./status-problems.ts";

export function statusCommand(command: Command): void {
  command
    .description(
      "On a terminal, shows the verdict, the members, the folders, and problems with their fixes. Piped output has the verdict and the details of --verbose.",
    )
    .option("-v, --verbose", "also show ids, addresses, paths and counters")
    .option("--check", "run a health check; the exit code is 1 if unhealthy")
    .option("-w, --watch", "refresh until Ctrl-C")
    .option("--interval <time>", "time between refreshes (2s)", parseDurationOption)
    .examples("coterie status", "coterie status --check", "coterie status --watch --interval 1s")
    .run(showStatus);
}

type StatusOptions = {
  readonly verbose?: boolean;
  readonly check?: boolean;
  readonly watch?: boolean;
  readonly interval?: number;
};

async function showStatus(
  call: CommandContext,
  { verbose = false, check, watch, interval = 2_000 }: StatusOptions,
): Promise<number | void> {
  if (check) return checkHealth(call);
  if (watch) return watchStatus(call, interval, verbose);
  const { client, out } = call;
  if (out.json) return out.printJson(await client.request("GET /v1/status"));
  return out.write(textOf(await pageLines(call, verbose)));
}

const pageColumnsMax = 100;

async function pageLines(call: CommandContext, verbose: boolean): Promise<string[]> {
  const { client, out } = call;
  const [health, status, lists] = await Promise.all([
    client.request("GET /v1/health"),
    client.request("GET /v1/status"),
    out.tty && Promise.all([client.request("GET /v1/members"), client.request("GET /v1/peers")]),
  ]);
  const look = { columns: 80, rows: 24, now: Date.now(), paint: out.paint };
  if (lists === false) return statusPage(health, status, look);
  const [{ members }, { peers }] = lists;
  const screen = { ...look, columns: Math.min(out.columns, pageColumnsMax), rows: out.rows };
  const runnable = (text: string): string => call.runnable(text);
  const lacksFix = problemsOf(health, status).some(({ hint }) => hint === askDoctor);
  const { checks } = lacksFix ? await client.request("GET /v1/doctor") : { checks: [] };
  const overview = overviewLines(
    { health, status, members, peers, checks },
    { ...screen, runnable },
  );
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
  verbose: boolean,
): Promise<never> {
  const { client, out } = call;
  const redraw = out.tty && !out.json;
  if (redraw) {
    restoreCursorOnExit(call);
    await out.write(`${hideCursor}${cursorHome}${clearToEnd}`);
  }
  for (;;) {
    if (out.json) await out.printJsonLine(await client.request("GET /v1/status"));
    else if (!redraw) await out.write(`${textOf(await pageLines(call, verbose))}\n`);
    else {
      const lines = (await pageLines(call, verbose)).slice(0, out.rows - 1);
      await out.write(`${cursorHome}${textOf(lines, clearLineEnd)}${clearToEnd}`);
    }
    await new Promise((resolve) => setTimeout(resolve, intervalMs));
  }
}

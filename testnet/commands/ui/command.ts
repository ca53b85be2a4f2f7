/** `coterie testnet ui`: a page with a map of the network and buttons for faults. It is served by this command, so daemons know nothing of it. */
import { setTimeout as sleep } from "node:timers/promises";
import type { CommandContext } from "../../../src/cli/context.ts";
import { showPage } from "../../../src/cli/open-browser.ts";
import { exitCodes } from "../../../src/core/errors.ts";
import { systemClock, systemRandom } from "../../../src/host/system.ts";
import { PageServer } from "../../../src/pages/page-server.ts";
import { runInterruptibly } from "../../lab/processes/interruptible.ts";
import { findRecord, isRecorded, openTestnet } from "../../lab/record/testnet.ts";
import { testnetRoutes } from "./routes.ts";

const checkMs = 1_000;
const ignore = (): void => undefined;

type PageOptions = { readonly dir: string; readonly open: boolean };

export function ui(call: CommandContext, options: PageOptions): Promise<number> {
  const notes = ["The page is served until Ctrl-C, or until the testnet is gone."];
  return runInterruptibly((signal) => servePage(call, options, signal, call.out.tty ? notes : []));
}

/** Prints the notes below the page's address. Resolves when the testnet is gone, and rejects when the signal aborts. */
export async function servePage(
  call: CommandContext,
  options: PageOptions,
  signal: AbortSignal,
  notes: readonly string[],
): Promise<number> {
  const { dir, record } = openTestnet(options.dir);
  const routes = testnetRoutes(call, dir);
  const server = new PageServer({
    clock: systemClock,
    random: systemRandom,
    log: { info: ignore, debug: ignore },
    metrics: { count: ignore },
    folder: "testnet-ui",
    routes: () => routes,
  });
  try {
    await showPage(call, await server.createAddress(), options);
    for (const note of notes) call.out.noteUnlessJson(call.runnable(note));
    while (isRecorded(dir) && findRecord(dir)?.id === record.id)
      await sleep(checkMs, undefined, { signal });
    call.out.noteUnlessJson("The testnet has been removed.");
    return exitCodes.ok;
  } finally {
    await server.stop();
  }
}

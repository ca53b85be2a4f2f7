/** `coterie testnet ui`: a page with a map of the network and buttons for faults. It is served by this command, so daemons know nothing of it. */
import { setTimeout as sleep } from "node:timers/promises";
import type { CommandContext } from "../../../src/cli/context.ts";
import { showPage } from "../../../src/cli/open-browser.ts";
import { exitCodes } from "../../../src/core/errors.ts";
import { systemClock, systemRandom } from "../../../src/host/system.ts";
import { PageServer } from "../../../src/pages/page-server.ts";
import { runInterruptibly } from "../../lab/processes/interruptible.ts";
import { isRecorded, openTestnet } from "../../lab/record/testnet.ts";
import { testnetRoutes } from "./routes.ts";

const checkMs = 1_000;
const ignore = (): void => undefined;

/** Runs until it is interrupted, or the testnet is gone. */
export async function ui(
  call: CommandContext,
  options: { readonly dir: string; readonly open: boolean },
): Promise<number> {
  const { dir } = openTestnet(options.dir);
  const routes = testnetRoutes(call, dir);
  const server = new PageServer({
    clock: systemClock,
    random: systemRandom,
    log: { info: ignore, debug: ignore },
    metrics: { count: ignore },
    folder: "testnet-ui",
    routes: () => routes,
  });
  return runInterruptibly(async (signal) => {
    try {
      await showPage(call, await server.createAddress(), options);
      call.out.noteOnTerminal("The page is served until Ctrl-C, or until the testnet is gone.");
      while (isRecorded(dir)) await sleep(checkMs, undefined, { signal });
      return exitCodes.ok;
    } finally {
      await server.stop();
    }
  });
}

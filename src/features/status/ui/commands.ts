import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { showPage } from "../../../cli/open-browser.ts";
import { openBrowser } from "../../../host/platform/browser.ts";
import { isLinux } from "../../../host/platform/os.ts";
import { writeRedirect } from "./redirect-file.ts";

export function uiCommand(command: Command): void {
  command
    .description(
      "Prints the address of a page that shows and manages members, keys, shares, folders and access, and opens it in the browser. The page is served on this machine only. The address signs one browser in, which can then bookmark the page. For another browser, run the command again.",
    )
    .option("--no-open", "only print the address")
    .examples("coterie ui", "coterie ui --no-open")
    .run(ui);
}

async function ui(call: CommandContext, options: { open: boolean }): Promise<void> {
  const { url } = await call.client.request("POST /v1/ui");
  const { io, out } = call;
  // Linux always tells whose connection it is, and its sandboxed browsers cannot read temporary files
  await showPage(call, url, { open: options.open && isLinux });
  if (options.open && !isLinux && out.tty && !out.json) {
    await openBrowser(await writeRedirect(url), io.env);
  }
  out.noteOnTerminal(`Once it is open, you can bookmark ${url.split("#")[0]}`);
}

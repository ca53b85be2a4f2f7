import type { Command } from "../../cli/command.ts";
import { platformName } from "../../host/platform/os.ts";
import { version } from "../../host/system.ts";

export function versionCommand(command: Command): void {
  command.examples("coterie version").run(async ({ out }) => {
    const node = process.versions.node;
    if (out.json) await out.printJson({ version, node, platform: platformName });
    else await out.printLine(`coterie ${version} (Node ${node}, ${platformName})`);
  });
}

import { existsSync } from "node:fs";
import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { CoterieError } from "../../core/errors.ts";
import { oldestRelease } from "../../core/versions.ts";
import { dataDirPaths } from "../../host/data-dir/data-dir.ts";

export function downgradeCommand(command: Command): void {
  command
    .description(
      "Checks that this node can return to the release. It changes nothing, since that release reads the stores and settings as they are.",
    )
    .argument("<release>", `the release to return to: ${oldestRelease}`)
    .examples(`coterie downgrade ${oldestRelease}`)
    .run(downgrade);
}

async function downgrade({ dataDir, out }: CommandContext, release: string): Promise<void> {
  if (release !== oldestRelease) {
    throw new CoterieError("USAGE", `this version can only return to ${oldestRelease}`, {
      hint: `run: coterie downgrade ${oldestRelease}; that release can go further back, but members on this version would refuse the node`,
    });
  }
  if (!existsSync(dataDirPaths(dataDir).network)) {
    throw new CoterieError("NOT_INITIALISED", `there is no node in ${dataDir}`, {
      hint: "check --data-dir",
    });
  }
  if (out.json) return out.printJson({ release, converted: 0, warnings: [] });
  await out.printWrapped(`nothing to convert; install ${release}, then restart the daemon`);
}

import { existsSync } from "node:fs";
import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { escapeText } from "../../cli/format.ts";
import { CoterieError } from "../../core/errors.ts";
import { oldestRelease } from "../../core/versions.ts";
import { dataDirPaths } from "../../host/data-dir/data-dir.ts";

export function downgradeCommand(command: Command): void {
  command
    .description(
      "Names the settings that the release cannot read, the .gitignore files that it would ignore, and the services that it would treat differently. It changes nothing, since the release reads the stores as they are.",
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
  const paths = dataDirPaths(dataDir);
  if (!existsSync(paths.network)) {
    throw new CoterieError("NOT_INITIALISED", `there is no node in ${dataDir}`, {
      hint: "check --data-dir",
    });
  }
  const { findTraps } = await import("./downgrade-traps.ts");
  const warnings = await findTraps(paths);
  if (out.json) return out.printJson({ release, converted: 0, warnings });
  for (const warning of warnings) out.note(`warning: ${escapeText(warning)}`);
  const first = warnings.length > 0 ? "deal with the warnings, " : "";
  await out.printWrapped(`nothing to convert; ${first}install ${release}, then restart the daemon`);
}

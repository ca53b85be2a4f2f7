import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText } from "../../../cli/format.ts";
import { dataDirPaths, prepareDataDir } from "../../../host/data-dir/data-dir.ts";
import { hyperDhtVersion as version } from "../../../net/public-dht/package.ts";

export function publicDhtCommands(group: Command): void {
  group
    .command("install")
    .summary("download the hyperdht package into the data directory")
    .description(
      "Needs npm. The package has native code, so it is not part of Coterie. Its version and those of its dependencies are pinned by hash, and no install script runs. This turns nothing on: `coterie up --public-dht` does.",
    )
    .examples("coterie public-dht install")
    .run(install);
}

async function install(call: CommandContext): Promise<void> {
  const { dataDir, io, out } = call;
  const { installHyperDht } = await import("./install.ts");
  prepareDataDir(dataDir);
  out.noteOnTerminal(`downloading hyperdht ${version} with npm`);
  const path = installHyperDht(dataDirPaths(dataDir).hyperdht, io.env);
  if (out.json) return out.printJson({ version, path });
  await out.printWrapped(`installed hyperdht ${version} in ${escapeText(path)}`);
  return out.printWrapped(`Next: ${call.commandLine("up --public-dht")}`);
}

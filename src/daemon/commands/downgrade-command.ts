import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { escapeText, plural } from "../../cli/format.ts";
import { dataDirPaths } from "../../host/data-dir/data-dir.ts";

export function downgradeCommand(command: Command): void {
  command
    .description(
      "Names the settings that the release cannot read, and the keepers and .gitignore files that it would ignore. While the daemon runs, it also names the untrusted members. 0.3.0 and later releases need nothing else.\n\nFor 0.2.0 it converts the stores, so the daemon must be stopped. Keeps the data, with private namespaces, folders and history. If it is interrupted, run it again. Starting this version migrates the stores again.\n\n0.2.0 reads only the .coterieignore at the top of a folder, so copy other ignore patterns there first.",
    )
    .argument("<release>", "the release to return to, from 0.2.0 to 0.8.0")
    .examples("coterie downgrade 0.2.0")
    .run(downgrade);
}

async function downgrade(call: CommandContext, release: string): Promise<void> {
  const { dataDir, out } = call;
  const { downgradeNode } = await import("../../migrations/downgrade.ts");
  const { gitTraps, historyTraps, keeperTraps, nodeTraps, poolTraps, scopeTraps } =
    await import("./downgrade-traps.ts");
  const paths = dataDirPaths(dataDir);
  const traps: string[] = [];
  const converted = await downgradeNode(dataDir, release, (scope, store) => {
    for (const trap of scopeTraps(paths, scope, store)) traps.push(trap);
  });
  // 0.8.0 knows the hooks, the keepers and the settings that these check.
  const ofNode =
    release === "0.8.0"
      ? []
      : [...nodeTraps(paths, release), ...(await keeperTraps(call, paths, release))];
  const ofGit = await gitTraps(paths, release);
  const ofLatest = [...ofGit, ...historyTraps(paths, release), ...poolTraps(paths, release)];
  const warnings = [...new Set([...traps, ...ofLatest, ...ofNode])];
  if (out.json) return out.printJson({ release, converted, warnings });
  for (const warning of warnings) out.note(`warning: ${escapeText(warning)}`);
  const first = warnings.length > 0 ? "deal with the warnings, " : "";
  if (release !== "0.2.0")
    return out.printWrapped(
      `nothing to convert; ${first}install ${release}, then restart the daemon`,
    );
  await out.printWrapped(
    `converted ${plural(converted, "store")}; ${first}install ${release}, then run: coterie up`,
  );
}

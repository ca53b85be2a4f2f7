import type { CommandGroup } from "../../cli/main.ts";
import { loadPlugins } from "../../features/framework/plugins.ts";
import { readConfig } from "../setup.ts";

/** The commands of the plugins of a node. */
export async function pluginCommands(dataDir: string): Promise<CommandGroup> {
  const { config } = await readConfig(dataDir);
  const plugins = await loadPlugins(config.plugins, dataDir);
  return { title: "Plugins", commands: plugins.flatMap(({ commands = [] }) => commands) };
}

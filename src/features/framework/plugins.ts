/** Features of other packages, which the configuration key `plugins` names. */
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type { CommandGroup } from "../../cli/main.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { keepStartDirectory } from "../../host/process/start-directory.ts";
import type { PluginFeature } from "./plugin-interface.ts";

/** What the module of a plugin exports. */
export type Plugin = {
  readonly feature: PluginFeature;
  readonly commands?: CommandGroup["commands"];
};

/** Loads modules by their paths, which may be relative to the data directory. Throws `BAD_CONFIG`. */
export function loadPlugins(
  paths: readonly string[],
  dataDir: string,
): Promise<(Plugin & { readonly path: string })[]> {
  if (paths.length > 0) keepStartDirectory();
  return Promise.all(
    paths.map(async (path) => {
      try {
        const plugin = (await import(pathToFileURL(resolve(dataDir, path)).href)) as Plugin;
        if (typeof plugin.feature?.start === "function") return { ...plugin, path };
        throw new CoterieError("BAD_CONFIG", "it exports no feature");
      } catch (error) {
        const message = `cannot load the plugin ${path}: ${toCoterieError(error).message}`;
        const hint =
          "correct its path (relative to the data directory) or its code, or remove it from the setting plugins";
        throw new CoterieError("BAD_CONFIG", message, { hint, cause: error });
      }
    }),
  );
}

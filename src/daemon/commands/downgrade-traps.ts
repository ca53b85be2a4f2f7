/** Finds what 0.8.0 would refuse, drop or send. */
import { parseToml } from "../../config/file.ts";
import { toCoterieError } from "../../core/errors.ts";
import type { DataDirPaths } from "../../host/data-dir/data-dir.ts";
import { readTextFile } from "../../host/files.ts";
import { gitignoreTraps } from "../../features/files/folders/downgrade-traps.ts";
import type { FolderSettings } from "../../features/files/folders/schema.ts";
import type { LanFile } from "../../features/programs/services/lan-file.ts";
import type { ServicesFile } from "../../features/programs/services/local-services.ts";

/** A check that fails is reported, but does not stand in the way of a rollback. */
export async function findTraps(paths: DataDirPaths): Promise<string[]> {
  const checks = {
    folders: folderTraps,
    settings: settingTraps,
    services: serviceTraps,
    "LAN ports": lanTraps,
  };
  const found = Object.entries(checks).map(([subject, check]) =>
    Array.fromAsync(check(paths)).catch((error: unknown) => [
      `could not check the ${subject} (${toCoterieError(error).message}); see docs/guides/upgrading.md`,
    ]),
  );
  return [...new Set((await Promise.all(found)).flat())];
}

const textOf = async (path: string): Promise<string> =>
  (await readTextFile(path, { code: "BAD_CONFIG" })) ?? "";

async function* folderTraps(paths: DataDirPaths): AsyncGenerator<string> {
  const file = JSON.parse((await textOf(paths.folders)) || "{}") as { folders?: FolderSettings[] };
  yield* gitignoreTraps(file.folders ?? []);
}

async function* settingTraps({ config }: DataDirPaths): AsyncGenerator<string> {
  const { folders, network } = parseToml({ path: config, text: await textOf(config) });
  if ((folders as Record<string, unknown> | undefined)?.["history"] === "auto")
    yield "0.8.0 cannot read folders.history = auto; run: coterie config unset folders.history";
  if ((network as Record<string, unknown> | undefined)?.["sparse"] !== undefined)
    yield "0.8.0 has no setting network.sparse; run: coterie config unset network.sparse";
}

async function* lanTraps({ lan }: DataDirPaths): AsyncGenerator<string> {
  const { forwards = [], gateway } = JSON.parse((await textOf(lan)) || "{}") as Partial<LanFile>;
  for (const { listen } of gateway ? [...forwards, gateway] : forwards)
    yield `0.8.0 lets no LAN in, so ${listen} stays closed until the next upgrade`;
}

/** 0.8.0 keeps no name with its providers, and announces a pool only by a weight. */
async function* serviceTraps({ services }: DataDirPaths): AsyncGenerator<string> {
  const file = JSON.parse((await textOf(services)) || "{}") as Partial<ServicesFile>;
  const { exposures = [], forwards = [], bindings = {} } = file;
  for (const { name, peer } of forwards) {
    if (peer === undefined && bindings[name]?.length)
      yield `0.8.0 would forward ${name} to every member that exposes it; remove the forward, and add one to ${name}@MEMBER`;
  }
  for (const { name, pool, weight } of exposures) {
    if (pool && weight === 1)
      yield `0.8.0 ignores --pool, so newer members may stop using this provider of ${name}; expose it with --weight 2`;
  }
}

/** Finds what an older release would refuse, drop or send. See docs/reference/older-releases.md. */
import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import { parseToml } from "../../config/file.ts";
import { parseHostPort } from "../../config/ip-endpoint.ts";
import { asWebAddress } from "../../config/web-address.ts";
import { toCoterieError } from "../../core/errors.ts";
import type { Store } from "../../core/ports.ts";
import { decodeTextFile } from "../../core/text-file.ts";
import type { DataDirPaths } from "../../host/data-dir/data-dir.ts";
import { ifPresent } from "../../host/files.ts";
import { isWeb } from "../../host/net/addresses.ts";
import { folderTraps } from "../../features/folders/downgrade-traps.ts";
import type { FolderSettings } from "../../features/folders/schema.ts";

export function nodeTraps(paths: DataDirPaths, release: string): string[] {
  const ofHooks = checked("the hooks", hookTraps(paths.hooks, release));
  if (release === "0.6.0" || release === "0.7.0") return ofHooks;
  return [
    ...ofHooks,
    ...checked("the settings", settingTraps(paths.config, release)),
    ...checked("the services", serviceTraps(paths.services, release)),
  ];
}

/** The traps of the folder that is bound to a private namespace, if one is. */
export function scopeTraps(paths: DataDirPaths, scope: string, store: Store): string[] {
  return checked("a folder's ignored files", boundFolderTraps(paths.folders, scope, store));
}

/** A check that fails is reported, but does not stand in the way of a rollback. */
function checked(subject: string, traps: Iterable<string>): string[] {
  try {
    return [...traps];
  } catch (error) {
    const { message } = toCoterieError(error);
    return [`could not check ${subject} (${message}); see docs/guides/upgrading.md`];
  }
}

const textOf = (path: string): string => ifPresent(() => decodeTextFile(readFileSync(path)), "");

function* boundFolderTraps(path: string, scope: string, store: Store): Generator<string> {
  const { folders = [] } = JSON.parse(textOf(path) || "{}") as { folders?: FolderSettings[] };
  for (const folder of folders) if (folder.id === scope) yield* folderTraps(folder, store);
}

function* settingTraps(path: string, release: string): Generator<string> {
  const table = parseToml({ path, text: textOf(path) });
  const network = (table["network"] ?? {}) as Record<string, unknown>;
  const isOldest = release === "0.2.0";
  const hasWeb = release === "0.4.0" || release === "0.5.0";
  const newer = [
    ...(hasWeb ? [] : ["relayRate", "websocket", "proxy"]),
    "publicDht",
    "publicDhtBootstrap",
  ];
  const unknown = newer.filter((name) => name in network);
  if (isOldest && "handshake" in network) unknown.push("handshake");
  if (isOldest && network["connectionsWanted"] === 0) unknown.push("connectionsWanted");
  for (const name of unknown)
    yield `${release} cannot read network.${name}; run: coterie config unset network.${name}`;
  if (hasWeb) return;
  for (const address of [network["announce"]].flat()) {
    if (typeof address !== "string") continue;
    if (isWeb(asWebAddress(address)))
      yield `${release} cannot read the WebSocket address ${address} in network.announce; remove it from ${path}`;
    const host =
      /^\/dns[46]?\/([^/]+)\/tcp\/\d+$/.exec(address)?.[1] ?? parseHostPort(address)?.host;
    if (isOldest && host && isIP(host) === 0)
      yield `0.2.0 cannot read the host name ${host} in network.announce; remove it from ${path}`;
  }
}

function* hookTraps(path: string, release: string): Generator<string> {
  const { version = 1 } = JSON.parse(textOf(path) || "{}") as { version?: number };
  if (version > 1)
    yield `${release} would run no hooks; remove those with --tag and those of member-updated, with: coterie on rm`;
}

function* serviceTraps(path: string, release: string): Generator<string> {
  const { version = 1, exposures = [] } = JSON.parse(textOf(path) || "{}") as {
    version?: number;
    exposures?: { name: string }[];
  };
  for (const service of exposures) {
    if (["healthCodes", "healthTimeoutMs", "hostHeader"].some((field) => field in service))
      yield `${release} ignores --health-codes, --health-timeout and --host-header, and may cut off service ${service.name}; if so, expose it with --health tcp`;
  }
  if (version > 1 && release === "0.2.0")
    yield "0.2.0 would ignore all services and forwards; start this version, remove --remote services, forwards to one member and served shares, then downgrade again";
}

/** Finds what an older release would refuse, drop or send. See docs/reference/older-releases.md. */
import { readdirSync, readFileSync } from "node:fs";
import { isIP } from "node:net";
import type { CommandContext } from "../../cli/context.ts";
import { parseToml } from "../../config/file.ts";
import { parseHostPort } from "../../config/ip-endpoint.ts";
import { asWebAddress } from "../../config/web-address.ts";
import { toCoterieError } from "../../core/errors.ts";
import type { Store } from "../../core/ports.ts";
import { decodeTextFile } from "../../core/text-file.ts";
import type { Receipt } from "../../durability/receipts.ts";
import type { DataDirPaths } from "../../host/data-dir/data-dir.ts";
import { isLocked } from "../../host/data-dir/lock.ts";
import { ifPresent } from "../../host/files.ts";
import { isWeb } from "../../host/net/addresses.ts";
import { folderTraps, gitignoreTraps } from "../../features/folders/downgrade-traps.ts";
import type { FolderSettings } from "../../features/folders/schema.ts";
import type { ServicesFile } from "../../features/services/local-services.ts";

export function nodeTraps(paths: DataDirPaths, release: string): string[] {
  const ofHooks = checked("the hooks", hookTraps(paths.hooks, release));
  if (release === "0.6.0" || release === "0.7.0") return ofHooks;
  return [
    ...ofHooks,
    ...checked("the settings", settingTraps(paths.config, release)),
    ...checked("the services", serviceTraps(paths.services, release)),
  ];
}

/** No release up to 0.8.0 can read the default of `folders.history`, if the user has written it down. */
export function historyTraps({ config }: DataDirPaths, release: string): string[] {
  function* traps(): Generator<string> {
    const { folders } = parseToml({ path: config, text: textOf(config) });
    if ((folders as Record<string, unknown> | undefined)?.["history"] === "auto")
      yield `${release} cannot read folders.history = auto; run: coterie config unset folders.history`;
  }
  return checked("the settings", traps());
}

/** No release up to 0.8.0 keeps a name with its providers, or announces a pool other than by a weight. */
export function poolTraps({ services }: DataDirPaths, release: string): string[] {
  function* traps(): Generator<string> {
    const file = JSON.parse(textOf(services) || "{}") as Partial<ServicesFile>;
    const { exposures = [], forwards = [], bindings = {} } = file;
    for (const { name, peer } of forwards) {
      if (peer === undefined && bindings[name]?.length)
        yield `${release} would forward ${name} to every member that exposes it; remove the forward, and add one to ${name}@MEMBER`;
    }
    for (const { name, pool, weight } of exposures) {
      if (pool && weight === 1)
        yield `${release} ignores --pool, so newer members may stop using this provider of ${name}; expose it with --weight 2`;
    }
  }
  return checked("the services", traps());
}

/** The traps of the folder that is bound to a private namespace, if one is. */
export function scopeTraps(paths: DataDirPaths, scope: string, store: Store): string[] {
  return checked("a folder's ignored files", boundFolderTraps(paths.folders, scope, store));
}

export async function gitTraps({ folders }: DataDirPaths, release: string): Promise<string[]> {
  try {
    return await Array.fromAsync(gitignoreTraps(foldersIn(folders), release));
  } catch (error) {
    return [uncheckedText("the folders", error)];
  }
}

/** No release up to 0.7.0 knows keepers or untrusted members. Of a stopped node, only what its files show is found. */
export async function keeperTraps(
  { client }: Pick<CommandContext, "client">,
  paths: DataDirPaths,
  release: string,
): Promise<string[]> {
  const ofCopies = checked("the sealed copies", sealedTraps(paths, release));
  if (!isLocked(paths.root))
    return [...ofCopies, ...checked("the keepers", receiptTraps(paths.receipts, release))];
  try {
    const { members } = await client.request("GET /v1/members");
    const { keepers } = await client.request("GET /v1/keepers");
    const self = members.find((member) => member.self)?.peerId;
    const used = new Set(keepers.flatMap(({ keeper, peer }) => (peer === self ? [] : keeper)));
    const untrusted = members.flatMap(({ name, untrusted: is }) => (is ? name : []));
    return [
      ...ofCopies,
      ...(used.size > 0 ? [holderTrap(release, ` (${[...used].join(", ")})`)] : []),
      ...(untrusted.length > 0 ? [untrustedTrap(release, untrusted)] : []),
    ];
  } catch (error) {
    // A daemon without the route is itself such a release.
    if (toCoterieError(error).code === "NO_ROUTE") return ofCopies;
    return [...ofCopies, uncheckedText("the keepers", error)];
  }
}

const holderTrap = (release: string, names = ""): string =>
  `${release} does not use keepers${names}, so this node would exchange changes only with holders that are online at the same time; first run: coterie sync`;

const untrustedTrap = (release: string, names: readonly string[]): string =>
  `${release} treats untrusted members (${names.join(", ")}) like any other: it accepts their writes, and gives them whatever is open to all, unless a rule denies them by name`;

function* sealedTraps({ config, sealed }: DataDirPaths, release: string): Generator<string> {
  if ("keeper" in parseToml({ path: config, text: textOf(config) }))
    yield `${release} cannot read keeper.quota; remove it and the line [keeper] from ${config}`;
  if (ifPresent(() => readdirSync(sealed), []).length > 0)
    yield `${release} does not serve the sealed copies in ${sealed}; they stay there, and get no changes until this node is upgraded again`;
}

function* receiptTraps(path: string, release: string): Generator<string> {
  const { receipts = [] } = JSON.parse(textOf(path) || "{}") as { receipts?: Receipt[] };
  if (receipts.some(({ copy }) => copy.startsWith("sealed "))) yield holderTrap(release);
}

/** A check that fails is reported, but does not stand in the way of a rollback. */
function checked(subject: string, traps: Iterable<string>): string[] {
  try {
    return [...traps];
  } catch (error) {
    return [uncheckedText(subject, error)];
  }
}

const uncheckedText = (subject: string, error: unknown): string =>
  `could not check ${subject} (${toCoterieError(error).message}); see docs/guides/upgrading.md`;

const textOf = (path: string): string => ifPresent(() => decodeTextFile(readFileSync(path)), "");

const foldersIn = (path: string): FolderSettings[] =>
  (JSON.parse(textOf(path) || "{}") as { folders?: FolderSettings[] }).folders ?? [];

function* boundFolderTraps(path: string, scope: string, store: Store): Generator<string> {
  for (const folder of foldersIn(path)) if (folder.id === scope) yield* folderTraps(folder, store);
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

/**
 * Takes a node to another network without putting it at risk. Its successor first runs beside it, in `joining/`, and replaces it
 * only once the new network has admitted it. An attempt that is interrupted leaves that folder for the next one, since the ticket may
 * already be used up by the identity in it.
 */
import { copyFile, rm } from "node:fs/promises";
import { equals } from "uint8arrays/equals";
import type { Config, ConfigFlags } from "../config/config.ts";
import { CoterieError } from "../core/errors.ts";
import type { NetworkKeys } from "../core/ports.ts";
import { decodeTicket } from "../core/ticket.ts";
import { refuseTrustedRemains } from "../features/network/untrusted/trusted-remains.ts";
import type { JoinRequest, PreviousNetwork } from "../features/framework/join-schema.ts";
import { adminLimits } from "../features/status/admin/limits.ts";
import { dataDirPaths, type DataDirPaths, prepareDataDir } from "../host/data-dir/data-dir.ts";
import { readNetwork, requireIdentity } from "../host/data-dir/node-files.ts";
import { hasPassphrase, unlockCopy } from "../host/data-dir/passphrase.ts";
import { isWeb } from "../net/addresses.ts";
import { publicDhtAdvice } from "../net/public-dht/causes.ts";
import { waitUntil } from "../host/wait.ts";
import { isFinalRefusal } from "../membership/admission.ts";
import { migrateNode } from "../migrations/index.ts";
import type { NodeOptions, OpenNode } from "./node-options.ts";
import { replaceNode } from "./replace-node.ts";
import {
  checkAdmits,
  ensureConfig,
  hasSameKeys,
  joinNode,
  nodeInfoOf,
  readConfig,
  withLock,
} from "./setup.ts";
import { checkClaim } from "../host/data-dir/claim.ts";

/** `openNode`, which uses this module itself. */
export type Opener = (options: NodeOptions) => Promise<OpenNode>;

export type Joined = Awaited<ReturnType<typeof joinNode>> & { readonly previous?: PreviousNetwork };

/** As `joinNode`, but also leaves a network that is in use. */
export async function switchStoppedNode(
  dataDir: string,
  request: JoinRequest,
  openNode: Opener,
): Promise<Joined> {
  const ticket = decodeTicket(request.ticket);
  await migrateNode(dataDir, () => undefined);
  const known = await readNetwork(dataDirPaths(dataDir));
  checkAdmits(ticket, known);
  if (known === undefined || equals(known.keys.id, ticket.network.id)) {
    return joinNode({ dataDir, ...request });
  }
  return withLock(dataDir, async (paths) => {
    await refuseTrustedRemains(paths, ticket);
    const { config } = await readConfig(dataDir);
    await admitSuccessor({ paths, config, openNode }, request);
    return switchToSuccessor(paths, known.keys.name, request);
  });
}

/** `leftName` is that of the old network. The caller holds the lock. */
export async function switchToSuccessor(
  paths: DataDirPaths,
  leftName: string,
  { ticket, name, keys = "set-aside" }: JoinRequest,
): Promise<Joined> {
  const previous = await replaceNode(paths, leftName, keys);
  const [identity, nodeName] = [await requireIdentity(paths), await ensureConfig(paths, name)];
  const info = nodeInfoOf(paths, identity, nodeName, decodeTicket(ticket).network);
  return { ...info, outcome: "joined", previous };
}

type Predecessor = {
  readonly paths: DataDirPaths;
  readonly config: Config;
  readonly openNode: Opener;
};

const pollMs = 100;

/** Resolves when the node in `joining/` is a member and has stopped. Throws `REFUSED` or `TIMEOUT` with the reason. */
export async function admitSuccessor(
  { paths, config, openNode }: Predecessor,
  { ticket, name = config.node.name, timeoutMs = adminLimits.admissionMs }: JoinRequest,
  signal?: AbortSignal,
): Promise<void> {
  const { addresses, network } = decodeTicket(ticket);
  await prepareFolder(paths, network);
  const settings = { ...settingsBeside(config), "node.name": name };
  const { client, stop } = await openNode({
    dataDir: paths.joining,
    ticket,
    settings,
    hyperdhtFolder: paths.hyperdht,
  });
  let reason: string | undefined;
  let pathHint: string | undefined;
  try {
    const isDecided = async (): Promise<boolean> => {
      const { connections, membership } = await client.request("GET /v1/status");
      const { problems } = await client.request("GET /v1/health");
      const isAdmitted = membership.rank !== null && connections > 0;
      reason = isAdmitted ? undefined : (problems[0]?.message ?? "no member has answered");
      pathHint = addresses.some(isWeb) || config.network.publicDht ? problems[0]?.fix : undefined;
      return reason === undefined || isFinalRefusal(reason);
    };
    await waitUntil(isDecided, { timeoutMs, everyMs: pollMs, signal });
  } finally {
    await stop();
  }
  if (reason === undefined) return;
  const message = `not admitted, so this node stays in its network: ${reason}`;
  if (!isFinalRefusal(reason)) {
    throw new CoterieError("TIMEOUT", message, {
      hint:
        pathHint ||
        `check that an admin is online and can be reached from here, then try again; --timeout waits longer; ${publicDhtAdvice}`,
    });
  }
  checkClaim(paths.joining);
  await rm(paths.joining, { recursive: true, force: true });
  throw new CoterieError("REFUSED", message, { hint: "ask an admin for a new ticket" });
}

/** Keeps what an earlier attempt has left if that was for the same network, and is encrypted alike. */
async function prepareFolder(paths: DataDirPaths, network: NetworkKeys): Promise<void> {
  const next = dataDirPaths(paths.joining);
  await unlockCopy(paths, next);
  const known = await readNetwork(next).catch(() => undefined);
  const isSame = known !== undefined && hasSameKeys(known.keys, network);
  if (isSame && hasPassphrase(next) === hasPassphrase(paths)) return;
  checkClaim(next.root);
  await rm(next.root, { recursive: true, force: true });
  prepareDataDir(next.root);
  if (hasPassphrase(paths)) await copyFile(paths.passphrase, next.passphrase);
}

/** Settings with which a second node uses the same interfaces, but none of the ports. */
function settingsBeside({ network }: Config): ConfigFlags {
  const listen = network.listen.map((address) => address.replace(/\/tcp\/\d+/, "/tcp/0"));
  return {
    "network.listen": [...new Set(listen)],
    "network.announce": [],
    "network.bulkPort": 0,
    "network.cost": network.cost,
    "network.mdns": network.mdns,
    "network.portMapping": false,
    "network.proxy": network.proxy,
    "network.publicDht": network.publicDht,
    "network.publicDhtBootstrap": network.publicDhtBootstrap,
    "network.rendezvousPort": false,
    "network.websocket": "off",
    plugins: [],
  };
}

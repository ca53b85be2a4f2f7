/**
 * The data directory: all files of one node in one private folder (0700). Every CLI command needs the path of the control
 * socket, so this file must stay fast to load.
 *
 * The path of a Unix socket is limited to about 100 bytes (sun_path: 108 on Linux, 104 on macOS). If the data directory's
 * path is too long, the socket is placed in a private temporary folder, whose path is stored in `control.sock.path`. Clients
 * trust that folder only if it belongs to the user and is closed to others.
 */
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { homedir, tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { CoterieError } from "../../core/errors.ts";
import { checkVariableNames } from "../../core/misspelt-variables.ts";
import { errnoOf, fileError } from "../files.ts";
import { usesControlPipe } from "../platform/network/control-pipe.ts";
import { defaultDataDir } from "../platform/files/default-data-dir.ts";
import {
  hasModes,
  isOwnedByUser,
  makePrivate,
  othersMayRead,
} from "../platform/files/private-files.ts";
import { refuseNodeAt } from "./secret-paths.ts";
import { quote } from "../platform/shell.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** Returns the absolute path from `--data-dir`, else from `COTERIE_DATA_DIR`, else the default. */
export function resolveDataDir(flag: string | undefined, env: Environment): string {
  const chosen = flag ?? (env["COTERIE_DATA_DIR"] || undefined);
  if (chosen === "") throw new CoterieError("USAGE", "--data-dir needs the name of a folder");
  if (chosen !== undefined) return resolve(expandHome(chosen));
  checkVariableNames(env, ["COTERIE_DATA_DIR"]); // A typo must not select the default node.
  return defaultDataDir(env);
}

/** Shells do not expand the `~` of `--data-dir=~/x`. A node that already lives in a folder named `~` stays there. */
export function expandHome(path: string): string {
  return /^~(?:[/\\]|$)/.test(path) && !existsSync(path) ? join(homedir(), path.slice(1)) : path;
}

/** Damaged files that repairs have replaced, in the folder of the store. */
export const damagedStorePrefix = "damaged-";

/** The paths in a data directory. All files have mode 0600. */
export type DataDirPaths = {
  readonly root: string;
  readonly config: string;
  /** Locked while the configuration changes, also by commands beside a daemon. */
  readonly configLock: string;
  readonly identity: string;
  readonly network: string;
  /** The future `network.json` while a backup is being restored. */
  readonly restoring: string;
  /** The root key of the network, on the node that created it. */
  readonly rootKey: string;
  /** The key of the encrypted files, if the node has a passphrase. */
  readonly passphrase: string;
  readonly bootstrap: string;
  /** Exposed services and forwards of this node. */
  readonly services: string;
  /** @internal The forwards and the gateway that let a LAN in. */
  readonly lan: string;
  /** The directories that this node synchronizes. */
  readonly folders: string;
  /** Commands that this node runs when something happens. */
  readonly hooks: string;
  /** Commands that this node runs at certain times. */
  readonly schedules: string;
  /** Whose jobs this node accepts. */
  readonly lending: string;
  /** @internal The shares that this node has pinned. */
  readonly pins: string;
  /** Working folders of jobs, and the files that they read. */
  readonly jobs: string;
  /** Hashes of the tokens of web applications. */
  readonly tokens: string;
  /** Port and sessions of the page in the browser. */
  readonly page: string;
  readonly addresses: string;
  /** @internal The addresses that other members advertise. */
  readonly advertised: string;
  /** What other members have confirmed of this node's data. */
  readonly receipts: string;
  /** What only this node had when its daemon stopped. */
  readonly losses: string;
  /** @internal What this node relies on, and which of it other members have ended. */
  readonly notices: string;
  /** @internal Exports of the values that this node dropped because others had deleted them. */
  readonly dropped: string;
  /** @internal The marks by which voters of councils notice a restore. */
  readonly votes: string;
  /** @internal The optional package for the public DHT. */
  readonly hyperdht: string;
  readonly startFaults: string;
  readonly store: string;
  /** The stores of private namespaces. */
  readonly scopes: string;
  /** Blocks of shared files. */
  readonly blocks: string;
  /** @internal The sealed copies that this node keeps for others. */
  readonly sealed: string;
  /** What migrations have replaced, in a folder for each schema. */
  readonly originals: string;
  /** The root key until the node is migrated from schema 2. */
  readonly ownerKey: string;
  readonly lock: string;
  readonly lockPid: string;
  /** Nodes of networks that were left, each in a folder that is a data directory of its own. */
  readonly left: string;
  /** The next one of them, while its files are being moved. */
  readonly leaving: string;
  /** Data directory of the node that replaces this one, until its network has admitted it. */
  readonly joining: string;
  /** The node that this one replaced, and whether its keys were copied. */
  readonly joined: string;
};

export function dataDirPaths(root: string): DataDirPaths {
  return {
    root,
    config: join(root, "config.toml"),
    configLock: join(root, "config.lock"),
    identity: join(root, "identity.key"),
    network: join(root, "network.json"),
    restoring: join(root, "network.json.restoring"),
    rootKey: join(root, "root.key"),
    passphrase: join(root, "passphrase.key"),
    bootstrap: join(root, "bootstrap.json"),
    services: join(root, "services.json"),
    lan: join(root, "lan.json"),
    folders: join(root, "folders.json"),
    hooks: join(root, "hooks.json"),
    schedules: join(root, "schedules.json"),
    lending: join(root, "lending.json"),
    pins: join(root, "pins.json"),
    jobs: join(root, "jobs"),
    tokens: join(root, "tokens.json"),
    page: join(root, "page.json"),
    addresses: join(root, "addresses.json"),
    advertised: join(root, "advertised.json"),
    receipts: join(root, "receipts.json"),
    losses: join(root, "losses.json"),
    notices: join(root, "notices.json"),
    dropped: join(root, "dropped"),
    votes: join(root, "votes"),
    hyperdht: join(root, "hyperdht"),
    startFaults: join(root, "start-faults.json"),
    store: join(root, "store"),
    scopes: join(root, "scopes"),
    blocks: join(root, "blocks"),
    sealed: join(root, "sealed"),
    originals: join(root, "originals"),
    ownerKey: join(root, "owner.key"),
    lock: join(root, "lock"),
    lockPid: join(root, "lock.pid"),
    left: join(root, "left"),
    leaving: join(root, "leaving"),
    joining: join(root, "joining"),
    joined: join(root, "joined.json"),
  };
}

/**
 * Creates the folder, or checks that an existing one belongs to the user and is closed to others. An empty one is closed.
 * Throws `BAD_DATA_DIR` with the command that fixes it, or `BAD_FILE` for a new one where no node may be.
 */
export function prepareDataDir(root: string): void {
  try {
    if (isNewDataDir(root)) refuseNodeAt(root);
    mkdirSync(root, { recursive: true, mode: 0o700 });
    const { uid, mode } = statSync(root);
    if (!isOwnedByUser(uid)) {
      throw new CoterieError("BAD_DATA_DIR", `${root} belongs to another user`, {
        hint: "choose another folder with --data-dir",
      });
    }
    if (!hasModes) return closeNodeFolder(root);
    if (!othersMayRead(mode)) return;
    if (readdirSync(root).length > 0) {
      throw new CoterieError(
        "BAD_DATA_DIR",
        `${root} holds secrets, and other users can access it`,
        {
          hint: `run: chmod 700 ${quote(root)}, or choose another folder with --data-dir`,
        },
      );
    }
    makePrivate(root);
  } catch (error) {
    throw fileError("use", root, error);
  }
}

/** One that is already in a synchronized folder keeps working, with the node that it prepares for a join. Folders leave both out. */
function isNewDataDir(root: string): boolean {
  if (root === dataDirPaths(dirname(root)).joining) return false;
  return !existsSync(root) || readdirSync(root).length === 0;
}

/** Where modes say nothing, the folder is closed at each start, unless it is in use for something else. */
function closeNodeFolder(root: string): void {
  const { identity, config, lock, configLock } = dataDirPaths(root);
  const ours = [identity, config, lock, configLock, join(root, "daemon.log")];
  if (readdirSync(root).length > 0 && !ours.some(existsSync)) {
    throw new CoterieError("BAD_DATA_DIR", `${root} is neither empty nor a data directory`, {
      hint: "choose another folder with --data-dir",
    });
  }
  makePrivate(root);
}

const socketName = "control.sock";
const socketPointerName = "control.sock.path";
const socketPathBytesMax = 100;

/** Resolves links, so that all paths of a folder lead to the same socket. */
function realRoot(root: string): string {
  try {
    return realpathSync(root);
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return resolve(root);
    throw fileError("use", root, error);
  }
}

function fitsSocketPath(socket: string): boolean {
  return usesControlPipe || Buffer.byteLength(socket) <= socketPathBytesMax;
}

/**
 * Returns the path of the control socket, for clients. Throws `NOT_RUNNING` if there is none, and `BAD_DATA_DIR` if its folder
 * is not private.
 */
export function controlSocketPath(root: string): string {
  const real = realRoot(root);
  const beside = join(real, socketName);
  if (fitsSocketPath(beside)) return beside;
  const elsewhere = readSocketPointer(real);
  if (elsewhere !== undefined && isPrivateFolder(dirname(elsewhere))) return elsewhere;
  // the folder disappears at a reboot, and at any moment while the daemon stops
  if (elsewhere === undefined || !existsSync(dirname(elsewhere))) {
    throw new CoterieError("NOT_RUNNING", "the daemon is not running", { hint: "run: coterie up" });
  }
  throw new CoterieError(
    "BAD_DATA_DIR",
    `${dirname(elsewhere)} is not a private folder of this user`,
    {
      hint: `remove ${join(real, socketPointerName)} and start the daemon again`,
    },
  );
}

/** Returns the path to listen on, and creates its folder if needed. Only for the daemon, which holds the lock. */
export function prepareControlSocket(root: string): string {
  const real = realRoot(root);
  const beside = join(real, socketName);
  if (fitsSocketPath(beside)) return beside;
  try {
    const known = readSocketPointer(real);
    if (known !== undefined && isPrivateFolder(dirname(known))) return known;
    const socket = join(makeSocketFolder(), socketName);
    writeFileSync(join(real, socketPointerName), `${socket}\n`, { mode: 0o600 });
    return socket;
  } catch (error) {
    throw fileError("place the control socket of", root, error);
  }
}

function makeSocketFolder(): string {
  const base = process.env["XDG_RUNTIME_DIR"] || tmpdir();
  if (!fitsSocketPath(join(base, "coterie-XXXXXX", socketName))) {
    throw new CoterieError("BAD_DATA_DIR", `${base} is too long for a unix socket`, {
      hint: "set XDG_RUNTIME_DIR or TMPDIR to a folder with a short name",
    });
  }
  return mkdtempSync(join(base, "coterie-"));
}

/** True if clients of the data directory look for the socket at this path. */
export function leadsToSocket(root: string, socket: string): boolean {
  return dirname(socket) === realRoot(root) || readSocketPointer(root) === socket;
}

/** Restores the temporary folder of a socket, and the pointer to it. The path stays, since connected programs remember it. */
export function restoreSocketPointer(root: string, socket: string): void {
  const folder = dirname(socket);
  if (folder === realRoot(root)) return;
  // This throws if another user has taken the name.
  if (!isPrivateFolder(folder)) mkdirSync(folder, { mode: 0o700 });
  writeFileSync(join(root, socketPointerName), `${socket}\n`, { mode: 0o600 });
}

/** Removes the socket and its temporary folder. */
export function removeControlSocket(root: string): void {
  const real = realRoot(root);
  rmSync(join(real, socketName), { force: true });
  const elsewhere = readSocketPointer(real);
  if (elsewhere === undefined) return;
  if (isPrivateFolder(dirname(elsewhere))) rmSync(dirname(elsewhere), { recursive: true });
  rmSync(join(real, socketPointerName));
}

/** Reads `control.sock.path`. Ignores paths that `makeSocketFolder` cannot have created, so that they are never removed. */
function readSocketPointer(real: string): string | undefined {
  const pointer = join(real, socketPointerName);
  try {
    const path = readFileSync(pointer, "utf8").trimEnd();
    return /^\/.*\/coterie-\w{6}\/control\.sock$/.test(path) ? path : undefined;
  } catch (error) {
    // The daemon replaces a pointer that the disk has lost.
    if (errnoOf(error) === "ENOENT" || errnoOf(error) === "EIO") return undefined;
    throw fileError("read", pointer, error);
  }
}

function isPrivateFolder(folder: string): boolean {
  const stat = lstatSync(folder, { throwIfNoEntry: false });
  return stat?.isDirectory() === true && isOwnedByUser(stat.uid) && !othersMayRead(stat.mode);
}

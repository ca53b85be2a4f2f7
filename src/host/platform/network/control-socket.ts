/** A listening socket that only its owner can open, and the removal of what a dead daemon left in its place. */
import { once } from "node:events";
import { lstatSync, renameSync, unlinkSync } from "node:fs";
import { connect, type Server } from "node:net";
import { dirname, join } from "node:path";
import { CoterieError } from "../../../core/errors.ts";
import { listenOnPipe, pipeNameAt, usesControlPipe } from "./control-pipe.ts";

/** `sun_path` holds 104 bytes with its final zero on macOS and the BSDs, 108 on Linux. */
const socketPathBytesMax = 103;

/**
 * Returns a function to call before the server closes. Throws `ALREADY_RUNNING` when somebody answers at `path`, `BAD_DATA_DIR` when the
 * socket cannot be made. The file of a Unix socket stays after the server closes.
 */
export async function listenOnPrivateSocket(server: Server, path: string): Promise<() => void> {
  if (!usesControlPipe) return listenOnUnixSocket(server, path).then(() => () => undefined);
  if (pipeNameAt(path) !== undefined) throw alreadyRunning(path);
  return listenOnPipe(server, path).catch((error: unknown) => {
    throw socketUnusable(path, error);
  });
}

function alreadyRunning(path: string): CoterieError {
  return new CoterieError("ALREADY_RUNNING", `another daemon answers at ${path}`);
}

async function listenOnUnixSocket(server: Server, path: string): Promise<void> {
  if (Buffer.byteLength(path) > socketPathBytesMax) {
    throw new CoterieError("BAD_DATA_DIR", `the path of the control socket is too long: ${path}`, {
      hint: `choose a data directory whose path is at most ${socketPathBytesMax - 20} bytes long`,
    });
  }
  // Node deletes the path that it has bound when it closes the socket, even if that is a successor's by then.
  const bound = join(dirname(path), `.${crypto.randomUUID().slice(0, 8)}`);
  try {
    if (lstatSync(path, { throwIfNoEntry: false })) await removeStaleSocket(path);
    await bindSocket(server, bound);
    renameSync(bound, path);
  } catch (error) {
    if (server.listening) server.close();
    throw error instanceof CoterieError ? error : socketUnusable(path, error);
  }
}

/** `listen` binds before it returns, so the mask covers the socket's making and nothing else. */
async function bindSocket(server: Server, path: string): Promise<void> {
  const mask = process.umask(0o177);
  try {
    server.listen({ path });
  } finally {
    process.umask(mask);
  }
  await once(server, "listening");
}

async function removeStaleSocket(path: string): Promise<void> {
  if (!lstatSync(path).isSocket()) {
    throw new CoterieError("BAD_DATA_DIR", `${path} is in the way and is not a socket`, {
      hint: "move that file away",
    });
  }
  if (await acceptsConnections(path)) throw alreadyRunning(path);
  unlinkSync(path);
}

function acceptsConnections(path: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const socket = connect(path, () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "ECONNREFUSED" || error.code === "ENOENT") resolve(false);
      else reject(socketUnusable(path, error));
    });
  });
}

function socketUnusable(path: string, cause: unknown): CoterieError {
  const reason = cause instanceof Error ? cause.message : String(cause);
  return new CoterieError("BAD_DATA_DIR", `cannot listen at ${path}: ${reason}`, { cause });
}

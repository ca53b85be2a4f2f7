/**
 * The control socket on Windows: a named pipe, whose name is in a file at the path of the socket. Only the user who created a pipe may
 * write to it, but anybody may create one under a free name. So the name is random, new at each start, and counts only while the
 * daemon has the file open.
 */
import { once } from "node:events";
import { closeSync, constants, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import type { Server } from "node:net";
import { ifPresent } from "../../files.ts";
import { isWindows } from "../os.ts";

export const usesControlPipe = isWindows;

/** The pipe of an elevated process belongs to the Administrators group, so the user's ordinary shells cannot write to it (nodejs/node#19154). */
export const refusedConnectionHint = isWindows
  ? "run this as the user who started the daemon; if it was started as administrator, run coterie down in an elevated shell, and then coterie up in an ordinary one"
  : "run this as the user who started the daemon";

/** `UV_FS_O_TEMPORARY` and `UV_FS_O_EXLOCK` of libuv's win.h, which Node does not export. */
const deleteOnClose = 0x40;
const exclusive = 0x1000_0000;

/** Returns a function that withdraws the name, to be called before the server closes. */
export async function listenOnPipe(server: Server, socketPath: string): Promise<() => void> {
  const name = `\\\\.\\pipe\\coterie-${crypto.randomUUID()}`;
  rmSync(socketPath, { force: true }); // left by a power failure
  await once(server.listen({ path: name }), "listening");
  try {
    const { O_WRONLY, O_CREAT, O_EXCL } = constants;
    const file = openSync(socketPath, O_WRONLY | O_CREAT | O_EXCL | deleteOnClose);
    writeSync(file, name);
    let isOpen = true;
    return () => {
      if (isOpen) closeSync(file);
      isOpen = false;
    };
  } catch (error) {
    server.close();
    throw error;
  }
}

/** Undefined if no daemon runs, or it is that of another user. */
export function pipeNameAt(socketPath: string): string | undefined {
  return (
    (isHeldOpen(socketPath) && ifPresent(() => readFileSync(socketPath, "utf8"), "")) || undefined
  );
}

/** What to connect to. Without a daemon it is a path that does not exist, and that no other user can create. */
export function endpointOf(socketPath: string): string {
  return usesControlPipe ? (pipeNameAt(socketPath) ?? `${socketPath}.absent`) : socketPath;
}

function isHeldOpen(path: string): boolean {
  try {
    closeSync(openSync(path, constants.O_RDONLY | exclusive));
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EBUSY";
  }
}

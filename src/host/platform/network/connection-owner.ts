/**
 * Finds out whether a loopback connection comes from this user. Other users of the machine can read the address of a page in the list of
 * processes while the browser starts, but cannot connect as this user.
 */
import { readFile } from "node:fs/promises";
import { CoterieError } from "../../../core/errors.ts";
import { errnoOf } from "../../files.ts";
import { isLinux, isMacOs, isWindows } from "../os.ts";
import { askSystem } from "../system-programs.ts";
import { windowsProgram } from "../windows-programs.ts";

type Ports = { readonly localPort?: number | undefined; readonly remotePort?: number | undefined };

/**
 * True also where the system does not tell, and on Linux for root, who could read everything anyway. Throws `BAD_RUNTIME` if `netstat`
 * fails, which another user could bring about by overloading the machine.
 */
export async function isOwnConnection(socket: Ports): Promise<boolean> {
  if (isMacOs) return isOwnProcess(await macOsClientOf(socket));
  if (isWindows) return isOwnProcess(await windowsClientOf(socket));
  const owner = isLinux ? await connectionOwner(socket) : undefined;
  return owner === undefined || owner === 0 || owner === process.getuid?.();
}

/** A user may signal only their own processes. Signal 0 just asks. */
export function isOwnProcess(pid: number | undefined): boolean {
  try {
    return !pid || process.kill(pid, 0);
  } catch (error) {
    return errnoOf(error) !== "EPERM";
  }
}

/** The process at the other end. macOS 15 added two columns before its id, and macOS 26 put its name there, which may have spaces. */
export async function macOsClientOf(socket: Ports): Promise<number | undefined> {
  const table = await netstat("netstat", "-anv");
  const row = clientRow(table, ".", socket);
  const pid = table.includes("process:pid")
    ? row?.findLast((word) => word.includes(":"))?.replace(/.*:/, "")
    : row?.[table.includes("rxbytes") ? 10 : 8];
  return Number(pid) || undefined;
}

/** The process at the other end. */
export async function windowsClientOf(socket: Ports): Promise<number | undefined> {
  const table = await netstat(windowsProgram("netstat.exe"), "-ano");
  return Number(clientRow(table, ":", socket)?.at(-1)) || undefined;
}

function netstat(program: string, options: string): Promise<string> {
  return askSystem([program, options, "-p", "tcp"]).catch((cause: unknown) => {
    throw new CoterieError("BAD_RUNTIME", "cannot tell which user has connected", {
      hint: `check that this works, and try again: netstat ${options} -p tcp`,
      cause,
    });
  });
}

/** The words of the line of `netstat` whose local end is our remote one. */
function clientRow(table: string, beforePort: string, ports: Ports): string[] | undefined {
  const [client, server] = [ports.remotePort, ports.localPort].map(
    (port) => `127.0.0.1${beforePort}${port}`,
  );
  const rows = table.split("\n").map((line) => line.trim().split(/\s+/));
  return rows.find((row) => row.some((word, at) => word === client && row[at + 1] === server));
}

/** The id of the user who opened the connection, from Linux's tables of TCP sockets (proc_net_tcp). */
export async function connectionOwner(socket: Ports): Promise<number | undefined> {
  const tables = ["/proc/net/tcp", "/proc/net/tcp6"].map((path) => readFile(path, "utf8"));
  const texts = await Promise.allSettled(tables);
  const text = texts.map((read) => (read.status === "fulfilled" ? read.value : "")).join("");
  return findOwner(text, socket);
}

/** The columns are: number, local address, remote address, state, queues, timer, retransmissions, user id. */
export function findOwner(table: string, { localPort, remotePort }: Ports): number | undefined {
  const rows = table.split("\n").map((line) => line.trim().split(/\s+/));
  const found = rows.find(([, local = "", remote = ""]) => {
    return isLoopback(local, remotePort) && isLoopback(remote, localPort);
  });
  return found === undefined ? undefined : Number(found[7]);
}

/** 127.0.0.1 in the byte order of the machine, also within an IPv6 address. */
function isLoopback(address: string, port = 0): boolean {
  const portText = port.toString(16).toUpperCase().padStart(4, "0");
  return address.endsWith(`0100007F:${portText}`) || address.endsWith(`7F000001:${portText}`);
}

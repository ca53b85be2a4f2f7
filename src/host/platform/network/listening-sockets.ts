/** Finds out whether a program listens, without connecting to it: some serve only one connection, or penalize those that stay silent. */
import { readFile } from "node:fs/promises";
import { isLinux } from "../os.ts";

type Address = { readonly path: string } | { readonly host: string; readonly port: number };

const listenState = "0A";
const hexOfHost: Readonly<Record<string, RegExp>> = {
  "127.0.0.1": /^0+$|0100007F$/,
  "::1": /^0{24}0[01]0{6}$/,
  localhost: /^0+$|0100007F$|^0{24}010{6}$/,
};

/**
 * Returns a test by Linux's tables of sockets (proc_net), or undefined where there are none. An address that fails the test may still
 * accept connections, as when the firewall redirects it to a container.
 */
export async function listeningSockets(): Promise<((address: Address) => boolean) | undefined> {
  if (!isLinux) return undefined;
  const read = (table: string): Promise<string> =>
    readFile(`/proc/net/${table}`, "utf8").catch(() => ""); // IPv6 may be off, or /proc hidden
  const [tcp, tcp6, unix] = await Promise.all([read("tcp"), read("tcp6"), read("unix")]);
  if (tcp === "") return undefined;
  const rows = [...(tcp + tcp6).matchAll(new RegExp(`: (\\w+):(\\w+) \\S+ ${listenState} `, "g"))];
  return (address) =>
    "path" in address
      ? unix.includes(` ${address.path}\n`)
      : rows.some(
          ([, host = "", port = ""]) =>
            Number.parseInt(port, 16) === address.port &&
            (hexOfHost[address.host] ?? /^0+$/).test(host),
        );
}

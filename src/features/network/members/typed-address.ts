import { isIP } from "node:net";
import { multiaddrsOf } from "../../../config/spellings.ts";
import { webAddressProblem } from "../../../config/web-address.ts";
import { CoterieError } from "../../../core/errors.ts";
import { directAddress } from "../../../net/addresses.ts";

/** Converts a member's address as a user types it to a multiaddr. A host alone gets the default port. Throws `BAD_REQUEST`. */
export function typedAddress(typed: string, defaultPort: number): string {
  const text = typed.trim();
  const host = text.replace(/^\[(.*)\]$/, "$1");
  const isHost = isIP(host) !== 0 || /^(?![\d.]+$)[\w.-]+$/.test(host);
  const withPort = `${isIP(host) === 6 ? `[${host}]` : host}:${defaultPort}`;
  const [address = ""] = multiaddrsOf(isHost ? withPort : text, false);
  const problem = webAddressProblem(address);
  const usable = problem === undefined ? directAddress(address) : undefined;
  if (usable !== undefined) return usable;
  throw new CoterieError("BAD_REQUEST", problem ?? `${JSON.stringify(typed)} is not an address`, {
    hint: "write HOST, HOST:PORT or wss://HOST/PATH; `coterie id` on that member lists its addresses",
  });
}

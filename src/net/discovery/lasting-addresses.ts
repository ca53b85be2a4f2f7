/** Selects the addresses of a member that are worth remembering while it is away. */
import type { PeerId } from "../../core/ports.ts";
import { isTicketAddress } from "../../core/ticket.ts";
import { directAddress, ipOf, isLoopback, isRelayed, isWeb } from "../addresses.ts";

/** A node lists its announced addresses first, then those of the main interface. */
const tcpAddressesMax = 3;
/** The limit of web addresses from one member, and in one ticket. */
export const webAddressesMax = 3;

/** Takes the addresses that a member has signed, the most useful first. */
export function lastingAddresses(peer: PeerId, signed: readonly string[]): string[] {
  const web = signed.filter((each) => isWeb(each) && isTicketAddress(`${each}/p2p/${peer}`));
  const tcp = signed.filter((each) => !isWeb(each) && !isRelayed(each) && !isLoopback(ipOf(each)));
  return [...web.slice(0, webAddressesMax), ...tcp.slice(0, tcpAddressesMax)];
}

/** Also checks the addresses, which may come from a member's metadata. Loopback counts for a member that has nothing else. */
export function publishedAddresses(peer: PeerId, texts: readonly string[]): string[] {
  const valid = texts.flatMap((text) => directAddress(text) ?? []);
  const lasting = lastingAddresses(peer, valid);
  return lasting.length > 0 ? lasting : valid.filter((each) => !isWeb(each)).slice(0, 1);
}

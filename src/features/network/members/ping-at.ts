/** Pings a member at an address that the user has typed, and says what was found there if that fails. */
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { rendezvousPortOf } from "../../../net/discovery/rendezvous-port.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { typedAddress } from "./typed-address.ts";

/** Resolves with the round-trip time. Another member at the address is no error in itself, since it may lead to the one sought. */
export async function pingAt(
  context: FeatureContext,
  peer: PeerId,
  typed: string,
  signal: AbortSignal,
): Promise<number> {
  const { net, network } = context;
  const address = typedAddress(typed, rendezvousPortOf(network));
  let found = peer;
  try {
    found = await net.dialOne(address, signal);
    return await net.ping(peer, signal);
  } catch (cause) {
    const { code, hint, message } = toCoterieError(cause);
    const text =
      found === peer ? `${address}: ${message}` : `${found} answers at ${address}, not ${peer}`;
    throw new CoterieError(code, withMemberNames(context, text), { cause, ...(hint && { hint }) });
  }
}

/** Replaces members' peer ids in a message of the network layer, which knows no names. Those inside multiaddrs stay. */
export function withMemberNames({ members }: FeatureContext, text: string): string {
  return text.replaceAll(/(?<!\/)12D3KooW\w+/g, (peer) => members.label(peer));
}

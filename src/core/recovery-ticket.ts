/**
 * A recovery ticket admits nobody. In place of an invitation's secret key it has the network's nonce and a fixed mark, so that the
 * holder of the root key can sign a grant for a new machine without an admin.
 */
import { equals } from "uint8arrays/equals";
import { concatBytes, encodeUtf8 } from "./codec.ts";
import { networkNonceBytes } from "./network.ts";
import type { Ticket } from "./ticket.ts";

/** With the nonce, it has the length of a secret key. */
const mark = encodeUtf8("coterie/recovery");

/** Returns what takes the place of the invitation. */
export function recoveryInvitation(nonce: Uint8Array): Uint8Array {
  return concatBytes(nonce, mark);
}

/** Returns the network's nonce, or undefined for an ordinary ticket. */
export function recoveryNonceOf({
  invitation,
}: Pick<Ticket, "invitation">): Uint8Array | undefined {
  const isRecovery = equals(invitation.subarray(networkNonceBytes), mark);
  return isRecovery ? invitation.slice(0, networkNonceBytes) : undefined;
}

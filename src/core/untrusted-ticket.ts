/**
 * Only the network knows the terms of an invitation, but a machine must know before it joins that a ticket is for an untrusted member. So
 * the secret key in such a ticket ends with a mark, which leaves 192 random bits. A new field would make 0.9.0 refuse the ticket.
 */
import { equals } from "uint8arrays/equals";
import { concatBytes, encodeUtf8 } from "./codec.ts";

const mark = encodeUtf8("/untrust");

export const untrustedInvitation = (secret: Uint8Array): Uint8Array =>
  concatBytes(secret.subarray(0, -mark.length), mark);

export const isUntrustedInvitation = (secret: Uint8Array): boolean =>
  equals(secret.subarray(-mark.length), mark);

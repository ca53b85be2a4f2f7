import { netLimits } from "../limits.ts";

export const peerRecordLimits = {
  /** Also of a record of the DHT. */
  bytesMax: 64 * 1024,
  /** Those that the peer announces, and as many that others claim. */
  addressesMax: 2 * netLimits.addressesPerPeerMax,
} as const;

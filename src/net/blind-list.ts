/**
 * All that may cross a blind link (trust/clearance.ts), in either direction. Whatever is not listed here is refused, so a new protocol,
 * purpose, topic or plugin sends an untrusted member nothing. blind-links.ts enforces it.
 */
import { partProtocol, probeProtocol, syncProtocol } from "./protocol-ids.ts";

/** The last four carry several kinds of traffic. Only the directory answers a blind link's sessions (reconciliation/directory). */
export const blindProtocols = (network: Uint8Array): readonly string[] => [
  "/ipfs/id/1.0.0",
  "/ipfs/id/push/1.0.0",
  "/coterie/relay/1.0.0",
  "/coterie/relayed/1.0.0",
  "/coterie/punch/1.0.0",
  "/coterie/duplicate/1.0.0",
  probeProtocol,
  partProtocol,
  syncProtocol,
  "/coterie/bulk/1.0.0",
  "/meshsub/1.2.0",
  `/coterie/${network.toHex()}/kad/1.0.0`,
];

export const blindTopics = (network: Uint8Array): readonly string[] => [
  `/coterie/${network.toHex()}/members`,
  `graft:/coterie/${network.toHex()}/members`,
];

/** The purposes of channels, and which end may answer them. A trusted member's health report, for one, can name its data. */
export const blindPurposes: ReadonlyMap<string, "either" | "trusted" | "untrusted"> = new Map([
  ["/coterie/keeper/1.0.0", "either"],
  ["/coterie/health/1.0.0", "untrusted"],
  ["/coterie/handover/1.0.0", "untrusted"],
  // A provider answers these only about the services whose rules admit the member.
  ["/coterie/service-offers/1.0.0", "untrusted"],
  ["/coterie/services/1.0.0", "trusted"],
  ["tunnel", "trusted"],
]);

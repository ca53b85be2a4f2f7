/** Shorter ends could be names. */
export const idEndCharsMin = 8;

/** Every Ed25519 peer id begins alike, so a short one shows its end. */
export function shortPeerId(peerId: string): string {
  return peerId.length <= 12 ? peerId : `…${peerId.slice(-idEndCharsMin)}`;
}

export const roomLimits = {
  /** Of one client's presence, as JSON. */
  stateBytesMax: 8 * 1024,
  stateBudget: { depthMax: 32, itemsMax: 8 * 1024 },
  /** Of all clients that one member has in a room. */
  memberBytesMax: 64 * 1024,
  memberStatesMax: 128,
  membersMax: 64,
  /** Presence is passed on at most this often. Pages send at half this rate, so that the delays do not add up. */
  relayEveryMs: 25,
  /** To each member in a room. */
  bytesPerSecond: 128 * 1024,
  sweepMs: 1_000,
  renewMs: 10_000,
  expiryMs: 30_000,
  trackers: 4,
  trackedRoomsMax: 1_024,
  searchesAtOnce: 8,
  searchAgainMs: 1_000,
} as const;

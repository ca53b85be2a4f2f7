/** Ordinary writes leave `limits.storeHeadroomBytes` of the disk free. These transactions may use most of that. */
const MiB = 1024 * 1024;

/** For removals and their bookkeeping. What it leaves is for signing acknowledged puts. */
export const freeingSpace = { leavesBytes: MiB } as const;

/** For news about members and their copies, which a handover waits for. Peers must leave room for removals. */
export const followingMembers = { leavesBytes: 6 * MiB } as const;

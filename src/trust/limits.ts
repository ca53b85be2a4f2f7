const KiB = 1024;

export const trustLimits = {
  /** A grant with those of its issuers, up to the root key: three at most. */
  grantBytesMax: 2 * KiB,
  grantTagsBytesMax: 256,
  grantsCached: 4_096,
  /** Statements in one frame of the gate; each costs a signature check. */
  gateStatementsBytesMax: 64 * KiB,
} as const;

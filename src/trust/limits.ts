const KiB = 1024;

export const trustLimits = {
  /** A grant with those of its issuers, up to the root key: three at most. */
  grantBytesMax: 2 * KiB,
  grantTagsBytesMax: 256,
  grantsCached: 4_096,
  /** Statements in one frame of the gate; each costs a signature check. */
  gateStatementsBytesMax: 64 * KiB,
  /** More than fit in those bytes, unless they are garbage. */
  gateStatementsMax: 512,
  /** Unknown statements and join requests that the gate verifies for one host. The burst covers the longest exchange. */
  gateChecksPerHost: { burst: 2_500, perSecond: 200 },
} as const;

export const usageLimits = {
  /** A namespace with more entries is sampled, and so is a history with more versions or bytes. */
  exactRowsMax: 2_000,
  exactHistoryBytesMax: 2 * 2 ** 20,
  /** The size of the sample of a shard or a history. */
  sampleRows: 512,
  /** Of a sampled namespace, these are read as well. */
  firstEntries: 8,
  /** Public namespaces that are listed one by one. Members can create any number of them. */
  namespacesMax: 100,
  /** How long clients wait, since a folder may have millions of files. */
  timeoutMs: 600_000,
} as const;

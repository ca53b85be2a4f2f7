const KiB = 1024;
const MiB = 1024 * KiB;

export const exportLimits = {
  /** Holds the largest document, even if each of its characters is escaped. */
  lineBytesMax: 32 * MiB,
  /** Elements and properties of a line: the 4 MiB of values that are read of one key, and one more value, at two bytes each. */
  lineItemsMax: 2_250_000,
  /** Of a log, read at a time. */
  logPage: { items: 1_024, bytes: 1 * MiB },
  /** Lines that an import holds in memory and writes together. */
  groupLines: 2_048,
  groupBytes: 1 * MiB,
  /** Documents that an import edits at a time, so that they share a flush. */
  groupDocuments: 32,
  /** Logs for which an import remembers what it has matched. */
  logsRemembered: 256,
  /** For an interrupted import to finish its last writes. */
  turnMs: 20_000,
  errorsReported: 20,
  /** Dropped values go to a new file beyond the first size, and no more are dropped beyond the second. */
  dropped: { fileBytes: 16 * MiB, folderBytes: 256 * MiB },
} as const;

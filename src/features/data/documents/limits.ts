const KiB = 1024;
const MiB = 1024 * KiB;

export const documentLimits = {
  /** Length of the text of a document after a local edit, in UTF-16 units. */
  docUnitsMax: 4 * MiB,
  /** A file with the longest text, at up to four bytes for a unit, as a CRLF takes in UTF-16. A merge request has two such texts. */
  docFileBytesMax: 16 * MiB,
  /** A document is full, and takes no more edits, at this size of its updates or this estimate of its memory (document-load.ts). */
  docBytesMax: 64 * MiB,
  docMemoryBytesMax: 768 * MiB,
  /** How full a document is when `status` begins to warn, and when it is no longer read. */
  docFullnessWarned: 0.25,
  docFullnessReadMax: 1.25,
  /** It also warns at this many entries, when opening or deleting the document takes seconds. */
  docEntriesWarned: 50_000,
  /** The warning ends this long after the document's last use. */
  docWarningMs: 86_400_000,
  /** A late update or a checkpoint among the last updates is applied without reading the document again. */
  docRecentUpdatesMax: 2_048,
  docRecentBytesMax: 512 * KiB,
  /** A writer with more items in a document writes checkpoints. */
  docItemsKept: 128,
  /** No later run can compact this one's items. So in a document with many entries, even this few get a checkpoint once editing pauses. */
  docIdleItemsKept: 4,
  docIdleMs: 5_000,
  /** Documents cached in the worker thread, and the size of their updates. */
  docsInMemoryMax: 64,
  docsInMemoryBytesMax: 128 * MiB,
  docHeapMiBMax: 1_280,
  docYoungMiBMax: 32,
  /** One step of work on a document: applying some updates, editing, or reading the text. */
  docStepMsMax: 10_000,
  /** Encoding the whole document for an editor, and merging a copy of it, cannot be split into steps. */
  docWholeMsMax: 60_000,
  docStepBytesMax: 1 * MiB,
  docStepsWaitingMax: 1_024,
  /** Time until a document that exceeded these limits is tried again. */
  docRestMs: 60_000,
  docEditsWaitingMax: 1_000,
  docSplicesMax: 10_000,
  /**
   * An edit of a file is shared text if it has at most so many insertions, and the document fewer than so many Yjs clients. Each
   * insertion then takes an entry and a client id, and an editor visits every client at each keystroke.
   */
  docSharedInsertionsMax: 100,
  docSharedClientsMax: 5_000,
  /** The search for rival edits reads so many of the latest insertions, and of the deletions. That keeps a full document readable. */
  docRecordedRangesMax: 50_000,
  /** One page of the search for deleted text. */
  docScanPageKeysMax: 1_000,
  docScanPageMsMax: 250,
  /** A fresh copy carries the notes of earlier ones on, and drops the oldest beyond this many. */
  docCopySubjectsMax: 960,
} as const;

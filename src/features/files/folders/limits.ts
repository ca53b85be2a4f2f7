const KiB = 1024;
const MiB = 1024 * KiB;
const dayMs = 86_400_000;

export const folderLimits = {
  chunkBytes: 1 * MiB,
  fileBytesMax: 2 ** 40,
  linkBytesMax: 1 * KiB,
  /** Paths that are examined, published or changed together. Other members work on one batch while this node makes the next. */
  batchPaths: 512,
  /** Files that are fetched together, for a few round trips in all. */
  downloadFiles: 1_024,
  /** New files whose entries stay in memory during their download, at about 1 KiB each. */
  cachedPathsMax: 10_240,
  /** Larger files are hashed and downloaded one at a time, beside the small ones. */
  smallFileChunks: 8,
  /** The most that the disk thread reads for one request, so that other requests get their turn. */
  sliceChunks: 32,
  /** Patterns in a folder's ignore files, and the total length of those with wildcards, which sets the cost of matching a path. */
  patternsMax: 50_000,
  wildcardCharsMax: 65_536,
  /** The patterns of `.stignore`, or of all subdirectories, when they are spelled out for the top of the folder. */
  ruleTextCharsMax: 1 * MiB,
  /** All `.gitignore` files together. Each has the limits on patterns to itself. */
  gitignoreCharsMax: 64 * MiB,
  /** The forms that are tried to correct one mistaken pattern. */
  correctionsMax: 64,
  /** Files that `.stignore` includes, and the length of its patterns. */
  includesMax: 64,
  stignoreLineCharsMax: 1 * KiB,

  /** A file is read once it has not changed for this long, or has kept changing for `restMsMax`. */
  restMs: 200,
  restMsMax: 10_000,
  /** A new directory is published once nothing in it has changed for this long, or after `quietMsMax`. */
  quietMs: 3_000,
  quietMsMax: 60_000,
  /** A file that was edited here is not replaced for this long, since another save may follow. */
  editedRestMs: 2_000,
  /** Deletions wait until none has followed for this long, since editors remove files while they save. */
  deletionRestMs: 2_000,
  deletionRestMsMax: 60_000,
  /** Deleting more than half of the files within this time, and at least so many, waits for confirmation. */
  massDeletionMs: 60_000,
  massDeletionMin: 20,
  /** Files that were created this long before such a deletion may be what has replaced the deleted ones. */
  replacementMs: 600_000,
  /** A file counts as deleted if less than this share of it is left, and at most so many bytes. */
  truncatedShare: 0.1,
  truncatedBytesMax: 1 * KiB,
  /** It also does if this much of its start has turned into noise. */
  noiseSampleBytes: 512,
  /** The paths that a version may name as those that it was renamed from. */
  formerPathsMax: 8,
  /** The blind spots that a version keeps, of about 40 bytes each. */
  blindSpotsMax: 32,
  /** The first pause after a failure, which doubles. */
  retryMs: 1_000,
  retryMsMax: 60_000,

  /** Time between full scans, with and without notifications from the file system. */
  scanMs: 3_600_000,
  /** After a clean stop, a folder with more files and past versions than this postpones its hourly checks. */
  checkedAtStartMax: 64,
  postponedMsMax: 300_000,
  /** Each restart shortens that delay by this much, so short sessions cannot put the checks off for ever. */
  restartCountsMs: 60_000,
  /** Of a new folder, when it is searched for the folders of other nodes. */
  searchedDirectoriesMax: 100_000,
  /** A request for a scan ends after the directory in which it has seen this many names. */
  scannedNames: 4_096,
  /** A directory's packed stat data is rebuilt once this share of it is outdated. */
  staleStatsShare: 1 / 8,
  /** How often the inodes of deleted directories and ignored files are looked for. */
  placeCheckMs: 5_400_000,
  /** The former paths that are compared with the ignore rules after renames. */
  movesPerPathMax: 64,
  /** The mistaken ignore patterns that are reported at a time. */
  patternMistakesMax: 5,
  unwatchedScanMs: 60_000,
  /** Systems drop notifications without saying so (Linux at 16,384), so a full scan follows a burst of this many. */
  burstEvents: 8_000,

  /** A file that has changed is read again so often, at this interval, unless many have changed. */
  looks: 6,
  lookMs: 10_000,
  followedFilesMax: 64,
  /**
   * Where file times prove nothing, scrubs and audits read all of a folder of up to these sizes. In
   * a larger one, they read a file until its time is `mappedMsMax` old; scrubs do so ever more rarely.
   */
  scrubbedBytesMax: 64 * MiB,
  surveyedBytesMax: 2_048 * MiB,
  mappedMsMax: dayMs,
  /** Files are read again in requests this small, so that an audit with a deadline gets its turn on a slow disk. */
  rereadChunks: 2,
  rereadPaths: 32,
  /** The share of an audit's deadline after which it reads no file again. The rest is for publishing and for the members. */
  rereadShare: 0.25,
  /** A survey that has read everything stands in for this long, where there is no time to repeat it. */
  recentSurveyMs: 3_600_000,

  /** While an audit waits for them, files and deletions get only this long to rest. */
  awaitedRestMsMax: 500,
  awaitedDeletionRestMsMax: 5_000,
  awaitedQuietMs: 500,
  awaitedQuietMsMax: 5_000,
  /** A withdrawal waits this long for a member to confirm it. */
  withdrawalWaitMs: 10_000,
  /** A scan for an audit gives up on a path after this long without progress, or once it has changed while being read, or moved, so often. */
  awaitedMsMax: 15_000,
  tornReadsMax: 8,
  followedMovesMax: 8,
  /** Paths that are counted one by one; totals stand for the rest. */
  countedPathsMax: 128,
  /** The same in the background, which counts again for each absent member after every change. */
  roughlyCountedPathsMax: 8,
  answerMsMax: 2_000,
  /** A transfer is over after this long without a request for blocks. Audits in the background wait for a large one, but not for ever. */
  servingMs: 5_000,
  busyMsMax: 60_000,
  /** The system has written a file back by this age; Linux and macOS take about 30 s. Younger ones are flushed, so many at a time. */
  writeBackMs: 300_000,
  flushedPaths: 128,
  /** For this many files, the whole file system is flushed instead. Hashing waits only briefly for that, and starts it only after a pause. */
  bulkFlushFiles: 32,
  bulkFlushWaitMs: 2_000,
  bulkFlushPauseMs: 5_000,

  /** The journal is written anew once a third of its lines and so many more are outdated, or when so many paths have changed at once. */
  journalStaleMin: 1_000,
  journalPathsMax: 50_000,
  journalSliceBytes: 256 * KiB,
  journalLineBytesMax: 2 * MiB,
  /** After a rollback, a folder waits this long for another member before it reports that it has stopped. */
  catchUpMs: 5_000,

  /** Free space that downloads leave, since the store may be on the same disk. */
  headroomBytes: 16 * MiB,
  /** With less free space, the last versions of deleted files leave the history early. */
  nearlyFullBytes: 1024 * MiB,
  /** The budget for replaced versions, unless the user has set a cap. */
  historyChunks: 1024,
  historyMs: 30 * dayMs,
  /** Over its budget, history still keeps the first and last version of each file from this period. */
  historyRecentMs: dayMs,
  /** Copies of mergeable text in the index of one folder. */
  textBytesMax: 256 * MiB,
  /** Problems, conflicts or versions in one answer. */
  listedMax: 1_000,
  /** Recent changes in one answer, and the entries that are read to find them. */
  recentChangesMax: 50,
  recentEntriesMax: 2_000,
  /** The files that a restore has left out, and that a message or a terminal shows. */
  leftOutShownMax: 10,
  /** Versions of one path in a comparison, and the text of each. */
  comparedVersionsMax: 8,
  comparedBytesMax: 64 * KiB,
} as const;

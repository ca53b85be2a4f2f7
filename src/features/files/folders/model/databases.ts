/** The names of SQLite's files (sqlite.org/tempfiles.html). A *side file* belongs to one state of one copy of its database. */
export const sideSuffixes = ["-wal", "-shm", "-journal"] as const;

const sideSuffix = /(?<=[^/])-(?:wal|shm|journal)$/;

export const hasSideName = (path: string): boolean => sideSuffix.test(path);

/** The database that a side file would belong to. Any other path stays as it is. */
export const databaseOf = (path: string): string => path.replace(sideSuffix, "");

/** A database consists of whole pages, which spares most files any further check. */
export const hasWholePages = (size = 0): boolean => size > 0 && size % 512 === 0;

export const databaseReasons = {
  open: "a program has this database open, or has left its log behind",
  openElsewhere: "a member with an earlier release has sent this database's log",
} as const;

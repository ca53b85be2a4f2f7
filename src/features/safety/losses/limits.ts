export const farewellLimits = {
  /** For a member that loses access to tell what only it has. It may be a stolen laptop, so this is short. */
  unsentMs: 400,
  unsentMembersMax: 8,
  /** For all checks before a removal, a change of access, or the daemon's stop. */
  quickCheckMs: 700,
  /** For reading keepers before such a change. An upload reads only between its commits, which are up to 5 s apart. */
  keeperReadMs: 8_000,
  keeperPreviewMs: 500,
  /** The command line's deadline for such a check. */
  previewMs: 1_500,
  backupCheckMs: 3_000,
  /** Losses on a terminal, so that the question fits on a small one, and elsewhere. */
  shownMax: 8,
  loggedMax: 100,
  /** Losses that a stopping daemon saves. */
  savedMax: 1_000,
} as const;

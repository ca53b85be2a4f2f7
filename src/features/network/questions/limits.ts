/** The sizes and rates are those of events. */
export const questionLimits = {
  withinMs: 5_000,
  withinMsMax: 600_000,
  /** Unanswered questions of one handler. */
  openMax: 1_000,
  errorCharsMax: 500,
} as const;

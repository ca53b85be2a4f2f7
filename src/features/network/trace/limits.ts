export const traceLimits = {
  /** Members that one trace asks, connected ones first, and how many of them at once. */
  membersMax: 1_024,
  membersAtOnce: 8,
  /** Time for all answers. */
  answersMs: 5_000,
  /** Questions to each member, while they take no longer than this. The fastest answer compares the clocks best. */
  questionsPerMember: 8,
  questionsMs: 150,
  /** Questions of one member: burst, then per second. */
  questionsBurst: 256,
  questionsPerSecond: 64,
} as const;

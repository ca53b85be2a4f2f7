/** Deprecated fields in what commands and the daemon print. */

export function withOldChaosFields(report: {
  readonly members: { readonly disagreements: unknown };
  readonly writes: { readonly unanswered: number };
}): object {
  const { members, writes } = report;
  return {
    ...report,
    members: { ...members, dissents: members.disagreements },
    writes: { ...writes, unacknowledged: writes.unanswered },
  };
}

/** Repeats `component` as `room` in a log record in JSON. */
export function withOldLogFields(line: string): string {
  return line.replace(/^(\{"time".*?,"component":("[^"\\]*"))/, '$1,"room":$2');
}

/** What a health check found. All members see it, so it names no address or path. */
const findingTexts = {
  connected: "accepted the connection",
  refused: "is not listening",
  denied: "denies the daemon permission to connect",
  unknownHost: "is on a host whose name does not resolve",
  unreachable: "cannot be reached",
  silent: "did not accept the connection in time",
  late: "did not answer in time",
  closed: "closed the connection without an answer",
  notHttp: "did not answer in plain HTTP",
} as const;

/** A number is the status of an HTTP response. */
export type Finding = number | keyof typeof findingTexts;

export function isFinding(value: unknown): value is Finding {
  if (typeof value === "string") return Object.hasOwn(findingTexts, value);
  return typeof value === "number" && /^\d{1,3}$/.test(String(value));
}

export function findingText(found: Finding): string {
  return `the program ${typeof found === "number" ? `answered HTTP ${found}` : findingTexts[found]}`;
}

/** The delay of an exponential back-off, without jitter: `firstMs` for retry 0, doubled for each further one, up to `maxMs`. */
export function backoffDelayMs(retry: number, firstMs: number, maxMs: number): number {
  return Math.min(firstMs * 2 ** retry, maxMs);
}

/** Dates a failure whose retry is still waiting, so that a user who has fixed the cause does not take it for a new one. */
export function withAge(failure: string, ageMs: number): string {
  const minutes = Math.floor(ageMs / 60_000);
  return minutes <= 0 ? failure : `${failure}; last tried ${minutes} min ago`;
}

/**
 * Long variants of tests. A file of `npm test` or `npm run test:ci` that imports this module runs without them there, and again
 * with them in `npm run test:slow`.
 */
import { inject, test } from "vitest";

declare module "vitest" {
  interface ProvidedContext {
    isLong: boolean;
  }
}

const isLong = inject("isLong");

/** A size, or a list of cases, that depends on the suite. */
export const bySuite = <T>(fast: T, slow: T): T => (isLong ? slow : fast);

/** The runs of a costly property test: `npm test` does a fifth of them. */
export const scaled = (count: number): number => bySuite(Math.ceil(count / 5), count);

const omit = (): void => undefined;

/** A test of the slow suite only. It is omitted rather than skipped, since a skip means that the machine lacks something. */
export const slowTest = bySuite(
  Object.assign(omit, { each: () => omit, for: () => omit }) as unknown as typeof test,
  test,
);

/** Says how to raise the limit that a job has hit. It goes by the worker's words, so that it also works with workers of earlier releases. */
import { jobLimits } from "../limits.ts";

const advice: readonly (readonly [RegExp, string])[] = [
  [/^it used more than .* of memory/, "raise that limit with --memory"],
  [/^it ran for more than /, "raise that limit with --timeout"],
  [
    /^it wrote more than |^exit code 153|File too large|File size limit exceeded/,
    "a job may write a quarter of files.quota of the member that runs it; raise that setting there",
  ],
  [
    /fork.*(?:retry|temporarily unavailable)|Cannot fork|can't start new thread|unable to create.* thread|^exit code \d+: BlockingIOError/i,
    `a job can have ${jobLimits.processesMax} processes and threads, which cannot be raised; start fewer at a time`,
  ],
];

export function limitAdvice(problem: string | null | undefined): string | undefined {
  return advice.find(([pattern]) => pattern.test(problem ?? ""))?.[1];
}

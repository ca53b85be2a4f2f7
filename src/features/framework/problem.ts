/** The one type of problem. `status`, `status --check`, `doctor`, the metrics and the page all derive from it. */
import type { PeerId } from "../../core/ports.ts";
import type { FailureCode, WarningCode } from "./problem-registry.ts";

export type { WarningCode };

export type Problem = {
  /** Stable, such as `FOLDER_STOPPED`. Every member and the metrics see it, so it contains no name. */
  readonly code: string;
  /** An error makes this node unhealthy, and fails `status --check`. Work that is merely in flight is no problem. */
  readonly severity: "error" | "warning";
  readonly message: string;
  /** What to do about it on this machine. */
  readonly fix: string;
  /**
   * The message for a member that runs `status --all`: without local paths, and only with names that it has access to. Otherwise that
   * member gets the code in words, such as `folder stopped`. `message` and `fix` are never sent.
   */
  readonly messageFor?: (peer: PeerId) => string | undefined;
  /** @internal True if the reporter knows that none of the registry's causes of this code is behind this problem. */
  readonly hasOwnCause?: boolean;
  /** @internal The code of the problem that hides this one. `markConsequences` finds errors; only the reporter can name a warning. */
  readonly causedBy?: string;
  /** @internal Set on a warning about a past event, which would otherwise outlast its use. */
  readonly dismissal?: Dismissal;
};

/** @internal `coterie dismiss NAME` calls `end`. */
export type Dismissal = { readonly name: string; end(): Promise<void> };

/** A problem that a command finds and explains by itself, and that therefore has no code. */
export type Advice = Pick<Problem, "message" | "fix">;

/** Built-in features report only registered codes. A plugin writes a `Problem` with any code. */
export function warning(code: WarningCode, message: string, fix: string): Problem {
  return { code, severity: "warning", message, fix };
}

export function failure(code: FailureCode, message: string, fix: string): Problem {
  return { code, severity: "error", message, fix };
}

/** Lets all members see the message. */
export function published(problem: Problem): Problem {
  return { ...problem, messageFor: () => problem.message };
}

/** Keeps the problem from being hidden as a consequence, if `hasOwnCause`. */
export function independent(problem: Problem, hasOwnCause = true): Problem {
  return { ...problem, hasOwnCause };
}

/** The `problems` in a feature's section of the status. */
export function messagesOf(problems: readonly Problem[]): string[] {
  return problems.map(({ message }) => message);
}

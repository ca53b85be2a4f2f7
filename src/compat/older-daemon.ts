/** During an upgrade, this command line meets a daemon of an earlier release that still runs. */
import { CoterieError } from "../core/errors.ts";

const hint = "to upgrade it, run: coterie down; then: coterie up";

/** A daemon of 4c7cefb stops only at once, and refuses a request with options. */
export const stopsOnlyAtOnce = (status: object): boolean => !("membership" in status);

export function cannotRestartError(): CoterieError {
  return new CoterieError("BAD_RUNTIME", "the running daemon is too old to restart itself", {
    hint,
  });
}

/** The command line knows its routes, so a missing one means another version. */
export function isMissingRoute(error: unknown): error is CoterieError {
  return error instanceof CoterieError && error.code === "NO_ROUTE";
}

export function explainOlderDaemon(error: unknown): unknown {
  if (!isMissingRoute(error)) return error;
  const message = `the running daemon may be older than this command, or lack its plugin: ${error.message}`;
  return new CoterieError(error.code, message, {
    hint: `to load a plugin or ${hint}`,
    cause: error,
  });
}

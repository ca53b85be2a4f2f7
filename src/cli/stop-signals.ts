import { convertProcessSignalToExitCode } from "node:util";

/** Aborted by Ctrl-C, a request to end, or a closed terminal. The reason is the exit code of shells for it. */
export function stopSignals(): AbortSignal {
  const stop = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => stop.abort(convertProcessSignalToExitCode(signal)));
  }
  return stop.signal;
}

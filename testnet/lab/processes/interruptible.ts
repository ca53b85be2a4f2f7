/** Work that cleans up after itself when it is interrupted. */
import { convertProcessSignalToExitCode } from "node:util";

const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
/** One Ctrl-C arrives twice under `npm run`: from the terminal, and forwarded by npm. */
const echoMs = 200;

/**
 * The first signal aborts the work and gives the exit code of a process that died of it; a second one ends us at
 * once, as if we had never listened.
 */
export async function runInterruptibly(
  work: (signal: AbortSignal) => Promise<number>,
): Promise<number> {
  const interrupted = new AbortController();
  let by: (typeof signals)[number] | undefined;
  using listeners = new DisposableStack();
  for (const name of signals) {
    const listener = (): void => {
      by ??= name;
      interrupted.abort();
      setTimeout(() => process.off(name, listener), echoMs).unref();
    };
    process.on(name, listener);
    listeners.defer(() => void process.off(name, listener));
  }
  try {
    return await work(interrupted.signal);
  } catch (error) {
    if (by === undefined) throw error;
    return convertProcessSignalToExitCode(by);
  }
}

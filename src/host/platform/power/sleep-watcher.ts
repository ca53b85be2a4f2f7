/**
 * Notices that the machine is about to sleep, on Linux with logind (https://systemd.io/INHIBITOR_LOCKS). logind sends the D-Bus signal
 * `PrepareForSleep`, and waits until nobody holds a delay lock any more, for 5 s at most.
 *
 * Two programs of the system do that: `systemd-inhibit` holds the lock while `gdbus monitor` runs, which prints the signal. The lock is
 * a file descriptor, which Node cannot receive over a socket.
 *
 * macOS and Windows give that warning only to native code. There the other members find out by probing, as after a lost connection.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { toCoterieError } from "../../../core/errors.ts";
import type { Log } from "../../../core/ports.ts";
import { systemClock } from "../../system.ts";
import { isLinux } from "../os.ts";
import { hasSystemBus } from "./system-bus.ts";

type SleepWatcherDeps = {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly log: Log;
  /** The machine sleeps once this has resolved or rejected. */
  readonly onSleep: () => Promise<unknown>;
};

/** The shell ends both programs when its stdin is closed, also because this process has died. */
const script = `
systemd-inhibit --what=sleep --mode=delay --who=Coterie --why='tell the other members' \
  gdbus monitor --system --dest org.freedesktop.login1 --object-path /org/freedesktop/login1 &
exec >&-
read -r line
kill $!
`;
/** While the machine falls asleep, logind gives out no new lock. */
const restartMs = 10_000;
/** After so many failures in a row there is no logind, or one of the programs is missing. */
const failuresMax = 3;

export class SleepWatcher {
  readonly #deps: SleepWatcherDeps;
  #child: ChildProcess | undefined;
  #exited: Promise<unknown> | undefined;
  #cancelRestart: (() => void) | undefined;
  #failures = 0;
  #stopped = false;

  constructor(deps: SleepWatcherDeps) {
    this.#deps = deps;
  }

  /** Does nothing where there is no D-Bus. */
  start(): void {
    if (isLinux && hasSystemBus(this.#deps.env)) void this.#watch();
  }

  /** Resolves when the shell has been reaped. After execve(2), it would stay a zombie. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#cancelRestart?.();
    this.#child?.stdin?.end();
    await this.#exited;
  }

  async #watch(): Promise<void> {
    const { env, log } = this.#deps;
    const child = spawn("sh", ["-c", script], { env, stdio: ["pipe", "pipe", "ignore"] });
    this.#exited = once(child, "exit").catch(() => undefined); // if it cannot start, its output ends too
    child.stdin.on("error", () => undefined);
    this.#child = child;
    this.#failures++;
    for await (const line of createInterface({ input: child.stdout })) {
      this.#failures = 0; // it has the lock
      if (!line.endsWith("PrepareForSleep (true,)")) continue;
      await this.#announce();
      break;
    }
    child.stdin.end(); // releases the lock
    if (this.#stopped) return;
    if (this.#failures < failuresMax) {
      this.#cancelRestart = systemClock.after(restartMs, () => void this.#watch());
    } else {
      log.debug("logind does not report when this machine sleeps");
    }
  }

  async #announce(): Promise<void> {
    const { log, onSleep } = this.#deps;
    log.info("this machine is about to sleep");
    try {
      await onSleep();
    } catch (error) {
      const { code, message: reason } = toCoterieError(error);
      log.warn("could not tell the other members that this machine sleeps", { code, reason });
    }
  }
}

/** Daemons of a release that write a part of its fixture. */
import { join } from "node:path";
import { coterie, coterieJson } from "../../harness/coterie-command.ts";
import { type DaemonProcess, launchDaemon, until } from "../../harness/daemon-process.ts";

/** Each member has its data directory in `folder`. Disposing stops them cleanly. */
export function recordingIn(folder: string, build: string) {
  const daemons = new Map<string, DaemonProcess>();
  const placeOf = (name: string) => ({ build, dataDir: join(folder, name) });
  const attempt = (name: string, line: string) => coterie(line.split(" "), placeOf(name));
  return {
    attempt,
    run: <T>(name: string, line: string) => coterieJson<T>(line.split(" "), placeOf(name)),
    untilPrints: (name: string, line: string, wanted: RegExp) =>
      until(
        `${line} prints ${wanted}`,
        async () => wanted.test((await attempt(name, line)).out),
        120_000,
      ),
    /** The port is fixed, since address books keep it. */
    async launch(name: string, port: number, more: string[] = [], through: string[] = []) {
      const words = ["--name", name, "--listen", `/ip4/127.0.0.1/tcp/${port}`, ...more];
      daemons.set(name, await launchDaemon({ ...placeOf(name), words, through }));
      return daemons.get(name)!;
    },
    async [Symbol.asyncDispose](): Promise<void> {
      for (const daemon of daemons.values()) daemon.askToStop();
      await Promise.all(daemons.values().map(({ ended }) => ended));
    },
  };
}

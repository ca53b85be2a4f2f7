/** Notices that an idle node has lost its files, and restores the two by which commands find it: the socket and the process id. */
import { toCoterieError } from "../core/errors.ts";
import type { Clock, Log } from "../core/ports.ts";
import { onTick } from "../core/ticks.ts";
import type { ApiServer } from "../api/server.ts";
import { leadsToSocket, restoreSocketPointer } from "../host/data-dir/data-dir.ts";
import type { DataDirLock } from "../host/data-dir/lock.ts";
import { FolderChanges } from "../host/disk/folder-changes.ts";
import { hostLimits } from "../host/limits.ts";

type WatchDeps = {
  readonly dataDir: string;
  readonly socketPath: string;
  readonly lock: DataDirLock;
  readonly control: Pick<ApiServer, "hasSocket" | "listenAgain">;
  readonly clock: Clock;
  readonly log: Log;
};

/** Even one system call each second is a measurable part of what an idle daemon costs. */
const ticksPerLook = 4;

/** Returns the function that stops watching. */
export function watchDataDir(deps: WatchDeps): () => Promise<void> {
  const { dataDir, socketPath, lock, control, clock, log } = deps;
  const changes = new FolderChanges(dataDir, hostLimits.dataDirCheckMs);
  let state: "whole" | "missing" | "unrestorable" = "whole";
  let examining: Promise<void> | undefined;

  const examine = async (): Promise<void> => {
    if (lock.claim.anyLoss() !== undefined) return;
    if (lock.hasPidFile() && leadsToSocket(dataDir, socketPath) && control.hasSocket()) {
      state = "whole";
    } else if (state === "whole") {
      state = "missing"; // An `rm -r` may be under way, which new files would make fail.
    } else {
      lock.writePidFile();
      restoreSocketPointer(dataDir, socketPath);
      if (!control.hasSocket()) await control.listenAgain();
      log.warn("the control socket or lock.pid was lost, and has been restored");
      state = "whole";
    }
  };
  const report = (error: unknown): void => {
    const { message: reason } = toCoterieError(error);
    if (state !== "unrestorable")
      log.error("cannot restore the control socket or lock.pid", { reason });
    state = "unrestorable";
  };
  let ticks = 0;
  const cancel = onTick(clock, () => {
    if (state !== "missing" && ++ticks % ticksPerLook !== 0) return;
    if (state === "whole" && !changes.mayHaveChanged()) return;
    examining ??= examine()
      .catch(report)
      .finally(() => (examining = undefined));
  });
  return async () => {
    cancel();
    await examining;
  };
}

import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { isLinux } from "../../src/host/platform/os.ts";
import { until } from "../../harness/daemon-process.ts";

/** Each thread's state and context switches. Other systems only report the process's state and CPU time. */
function activityOf(pid: number): string[] {
  if (!isLinux)
    return [String(execFileSync("ps", ["-o", "state=", "-o", "time=", "-p", `${pid}`])).trim()];
  return readdirSync(`/proc/${pid}/task`).map((thread) =>
    readFileSync(`/proc/${pid}/task/${thread}/status`, "utf8")
      .match(/(?<=State:\t).|(?<=ctxt_switches:\t)\d+/g)!
      .join(" "),
  );
}

/** Sends SIGSTOP, which is asynchronous, and waits until it has taken effect. The caller resumes the process. */
export async function pauseProcess(pid: number): Promise<{ hasRun: () => boolean }> {
  let seen: string[] = [];
  const hasRun = (): boolean => activityOf(pid).join() !== seen.join();
  process.kill(pid, "SIGSTOP");
  await until(`process ${pid} has stopped`, () => {
    // a thread is marked as stopped just before its last context switch
    if (seen.every((thread) => thread.startsWith("T")) && !hasRun()) return true;
    seen = activityOf(pid);
    return false;
  });
  return { hasRun };
}

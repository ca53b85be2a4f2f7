import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, statSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { openPidNamespace } from "../../../../src/features/programs/jobs/executors/pid-namespace.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { namespacesRefusal } from "../../../support/namespaces.ts";
import { skipAllFor } from "../../../support/skipping.ts";

skipAllFor(await namespacesRefusal());

async function startNamespace() {
  const holder = spawn("unshare", ["-rpf", "--kill-child", "sh", "-c", "echo; read line"]);
  onTestFinished(() => void holder.kill("SIGKILL"));
  await once(holder.stdout, "data");
  const pid = Number(readFileSync(`/proc/${holder.pid}/task/${holder.pid}/children`, "utf8"));
  return { holder, pid, inode: statSync(`/proc/${pid}/ns/pid`).ino };
}

test("a process id that now belongs to another namespace opens nothing", async () => {
  const [job, other] = [await startNamespace(), await startNamespace()];
  expect(openPidNamespace(other.pid, job.inode, systemClock)).toBeUndefined();
});

test("no signal is sent once the namespace has ended", async () => {
  const { holder, pid, inode } = await startNamespace();
  const namespace = openPidNamespace(pid, inode, systemClock)!;
  await expect.poll(() => namespace.signalAll("CONT"), { timeout: 10_000 }).toBe(true);
  holder.stdin.end();
  await once(holder, "exit");
  await expect(namespace.signalAll("CONT")).rejects.toMatchObject({ code: "BAD_RUNTIME" });
  namespace.close();
  expect(await namespace.signalAll("CONT")).toBe(false);
});

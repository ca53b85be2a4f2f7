/** The process table and signals of macOS, by the form of its `ps` and the errors of its kill(2). */
import { expect, test, vi } from "vitest";
import { residentBytesOf } from "../../../../src/host/platform/processes/process-usage.ts";
import { fromPs } from "../../../../src/host/platform/processes/unix-process-table.ts";
import { sendSignal } from "../../../../src/host/process/process-tree.ts";
import {
  answers,
  fakePrograms,
  fakeProgramsProblem,
  prints,
} from "../../../support/fake-programs.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { macOs } from "../recorded-output.ts";

skipAllFor(fakeProgramsProblem);

test("the table has all processes but zombies", () => {
  fakePrograms({ ps: prints(macOs.processes) });
  expect(fromPs(["-A"])).toMatchObject([
    { pid: 1, startedAt: "Mon Oct 5 08:01:02 2026" },
    { pid: 812, parent: 1, group: 812, state: "SNs" },
    { pid: 813, parent: 812, group: 812, state: "TN" },
  ]);
});

test("the memory of processes adds up, and is none once they have ended", async () => {
  fakePrograms({ ps: answers("-o rss= -p 812,813", "  2048\n 10240\n") }); // KiB: `p_rssize` in ps/print.c
  expect(await residentBytesOf(["812", "813"])).toBe(12 * 2 ** 20);
  fakePrograms({ ps: "exit 1" });
  expect(await residentBytesOf(["812"])).toBe(0);
});

// reported to the projects asv, mirakuru and Node
test("a group of zombies, for which macOS answers EPERM, counts as ended", () => {
  using kill = vi.spyOn(process, "kill").mockImplementation(() => {
    throw Object.assign(new Error("kill EPERM"), { code: "EPERM" });
  });
  expect(sendSignal(-812, "SIGKILL")).toBe(false);
  expect(kill).toHaveBeenCalledWith(-812, "SIGKILL");
});

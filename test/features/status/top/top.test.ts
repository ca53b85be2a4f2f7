import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { displayWidth, noPaint } from "../../../../src/cli/table.ts";
import { frame, type Sample } from "../../../../src/features/status/top/frame.ts";
import type { Member, Peer } from "../../../../src/features/network/members/routes.ts";
import { fakeHealth, fakeStatus, peerB } from "../../../support/canned-answers.ts";
import { program } from "../../../../harness/daemon-process.ts";
import { environment, startFake, temporaryFolder } from "../../../support/cli-process.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { needsLinux, needsProgram } from "../../../support/skipping.ts";

const member = (name: string, given: Partial<Member> = {}): Member => ({
  peerId: `id of ${name}`,
  name,
  version: "0.1.0",
  protocol: "1.0.0",
  status: "alive",
  offlineSince: null,
  tags: {},
  labels: {},
  lastHeardAt: 0,
  connected: true,
  rttMs: 1.25,
  self: false,
  rank: "member",
  fork: null,
  ...given,
});
const peer: Peer = {
  peerId: peerB,
  name: "lena",
  address: "/ip4/192.0.2.9/tcp/4001",
  direction: "outbound",
  path: "direct",
  relay: null,
  connectedMs: 5,
  rttMs: 1.25,
  bytesIn: 1_000,
  bytesOut: 1_000,
};
const status = fakeStatus("/data");
const before: Sample = {
  health: { healthy: true, summary: "All 3 members agree." },
  status: { ...status, uptimeMs: 10_000 },
  members: [member("falcon", { self: true }), member("lena", { peerId: peerB }), member("tom")],
  peers: [peer],
};
/** Two seconds later. */
const now: Sample = {
  ...before,
  status: {
    ...status,
    uptimeMs: 12_000,
    state: { ...status.state, writes: status.state.writes + 24 },
    process: { ...status.process, cpuMs: status.process.cpuMs + 30 },
  },
  peers: [{ ...peer, bytesIn: 5_096 }],
};
const layout = { columns: 80, rows: 24, skipped: 0, paint: noPaint };

test("a frame begins with the verdict, and shows rates per second", () => {
  const [verdict, , figures, , ...members] = frame(now, before, layout);
  expect(verdict).toBe("All 3 members agree.");
  expect(figures).toMatch(/^CPU 1\.5 % .* 12 writes\/s$/);
  expect(members[0]).toMatch(/^falcon +this node +- +- +-$/);
  expect(members[1]).toMatch(/^lena +alive +1\.3 ms +2\.0 KiB\/s +0 B\/s$/);
  expect(members[2]).toMatch(/^tom .* - +-$/);
});

test("members with equal names show the end of their ids", () => {
  const lines = frame({ ...now, members: [...now.members, member("lena")] }, before, layout);
  expect(lines.join("\n")).toContain(`lena …${peerB.slice(-8)}`);
});

test("a frame fits every terminal, whatever members are named", () => {
  const members = Array.from({ length: 50 }, (_, n) => member(`名\u001b[2J${"x".repeat(n)}`));
  for (const columns of [20, 40, 60, 80, 200]) {
    for (const rows of [3, 10, 24]) {
      const lines = frame({ ...now, members }, before, { ...layout, columns, rows, skipped: 45 });
      expect(lines.length).toBeLessThanOrEqual(rows);
      for (const line of lines) expect(displayWidth(line)).toBeLessThanOrEqual(columns);
      expect(lines.join("")).not.toContain("\u001b");
    }
  }
});

test("members with problems are first, and the others can be reached by scrolling", () => {
  const members = [...before.members, member("zoe", { status: "failed" })];
  const names = (skipped: number): string[] =>
    frame({ ...now, members }, before, { ...layout, rows: 7, skipped })
      .slice(4, 6)
      .map((line) => line.split(" ")[0]!);
  expect([names(0), names(1), names(99)]).toEqual([
    ["zoe", "falcon"],
    ["falcon", "lena"],
    ["lena", "tom"],
  ]);
});

test("top follows a daemon that stops and starts, and gives the terminal back", async (context) => {
  needsLinux(context); // for the options of its `script`
  needsProgram(context, "script");
  using folder = temporaryFolder();
  let daemon = await startFake(folder.path);
  onTestFinished(() => daemon.stop());
  const command = `stty cols 60 rows 10; '${process.execPath}' '${program}' top`;
  const child = spawn("script", ["-qec", command, "/dev/null"], {
    env: { ...environment({ dataDir: folder.path }), TERM: "xterm", NO_COLOR: "1" },
  });
  const ended = once(child, "close");
  let screen = "";
  child.stdout.on("data", (chunk: Buffer) => (screen += chunk.toString()));
  await until("it shows the verdict", () => screen.includes(`\u001b[H${fakeHealth.summary}`));
  await daemon.stop();
  await until("it says that the daemon is gone", () => screen.includes("No answer, trying again"));
  screen = "";
  daemon = await startFake(folder.path);
  await until("it is connected again", () => screen.includes(`\u001b[H${fakeHealth.summary}`));
  child.stdin.write("q");
  expect(await ended).toEqual([0, null]);
  expect(screen.endsWith("\u001b[?25h\u001b[?1049l")).toBe(true);
  expect(screen).not.toContain("\u001b[3"); // colours
});

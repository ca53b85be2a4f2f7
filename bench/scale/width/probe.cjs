/**
 * Node preloads this into each daemon and command, and it appends what it sees to files in a folder. It is
 * JavaScript, since stripping types would cost more than a short command does.
 *
 * A stall is the CPU time of the main thread between two ticks of a timer. Other programs cannot inflate that, as they would a latency.
 */
const { appendFileSync, readFileSync } = require("node:fs");

const tickMs = 10;

const folder = process.env.COTERIE_PROBE_FOLDER;
// Threads and children are not probed.
delete process.env.COTERIE_PROBE_FOLDER;
delete process.env.NODE_OPTIONS;

/** @type {(usage: NodeJS.CpuUsage) => number} */
const toMs = ({ user, system }) => (user + system) / 1_000;
/** @type {(name: string, value: unknown) => void} */
const note = (name, value) => appendFileSync(`${folder}/${name}`, `${JSON.stringify(value)}\n`);

if (folder !== undefined && process.argv.includes("--lifeline")) {
  let lastMs = 0;
  setInterval(() => {
    const nowMs = toMs(process.threadCpuUsage());
    if (nowMs - lastMs > 2 * tickMs) note(`${process.pid}.stalls`, nowMs - lastMs);
    lastMs = nowMs;
  }, tickMs).unref();
} else if (folder !== undefined) {
  process.on("exit", () => {
    const peakKiB = Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1]);
    note("commands", { cpuSeconds: toMs(process.cpuUsage()) / 1_000, rssMiB: peakKiB / 1_024 });
  });
}

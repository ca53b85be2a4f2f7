/** What a process uses, from Linux's `/proc`. */
import { readFileSync, writeFileSync } from "node:fs";

/** The unit of `utime` and `stime`. */
const ticksPerSecond = 100;

/** Returns the CPU time of all threads since the process started. */
export function usedCpuSeconds(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
  return (Number(fields[11]) + Number(fields[12])) / ticksPerSecond;
}

export const rssMiBOf = (pid: number): number => memoryMiB(pid, "Rss");
/** Shared pages are divided among their processes, so these sizes can be added up. */
export const pssMiBOf = (pid: number): number => memoryMiB(pid, "Pss");

function memoryMiB(pid: number, field: string): number {
  const text = readFileSync(`/proc/${pid}/smaps_rollup`, "utf8");
  return Number(new RegExp(`^${field}:\\s*(\\d+)`, "m").exec(text)?.[1]) / 1_024;
}

export function peakRssMiBOf(pid: number): number {
  return Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1_024;
}

export function resetPeakRss(pid: number): void {
  writeFileSync(`/proc/${pid}/clear_refs`, "5");
}

/** Returns what has passed through read and write calls, including those on sockets and on cached files. */
export function ioMiBOf(pid: number): { read: number; written: number } {
  const [, read, written] = /rchar: (\d+)\nwchar: (\d+)/.exec(
    readFileSync(`/proc/${pid}/io`, "utf8"),
  )!;
  return { read: Number(read) / 2 ** 20, written: Number(written) / 2 ** 20 };
}

/** Returns the bytes that have crossed the loopback interface of the process's network namespace, with all headers. */
export function loopbackBytesOf(pid: number): number {
  return Number(/\blo:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/net/dev`, "utf8"))?.[1]);
}

/** Returns the TCP segments that were sent in the process's network namespace, with those that only acknowledge. */
export function tcpSegmentsOf(pid: number): number {
  const rows = readFileSync(`/proc/${pid}/net/snmp`, "utf8").match(/^Tcp:.*$/gm)!;
  const [names, values] = rows.map((row) => row.split(" "));
  return Number(values![names!.indexOf("OutSegs")]);
}

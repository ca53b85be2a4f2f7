/**
 * Offsets of the wall clock that a program under test sees. libfaketime (https://github.com/wolfcw/libfaketime) is preloaded into the
 * program and all that it starts. It answers instead of libc, and reads the offset of its node from a file, once in every second. Clocks
 * that measure durations (CLOCK_MONOTONIC) stay right.
 */
import { execFile } from "node:child_process";
import {
  closeSync,
  existsSync,
  openSync,
  readFileSync,
  readSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { CoterieError } from "../../../src/core/errors.ts";
import { parseDuration } from "../../../src/core/units.ts";
import { clocksRefusal } from "../../../src/host/platform/refusals.ts";
import { waitUntil } from "../../../src/host/wait.ts";
import type { Env } from "../netns/namespaces.ts";
import { membersOf } from "../../../src/host/process/process-tree.ts";
import { changeNodes, readRecord } from "../record/testnet.ts";
import type { NodeRecord, TestnetRecord } from "../record/schema.ts";

/** The path of libfaketime, which the `faketime` command knows. Throws `NOT_FOUND` if it is not installed. */
export async function findClockLibrary(env: Env): Promise<string> {
  if (clocksRefusal !== undefined) throw new CoterieError("REFUSED", clocksRefusal);
  try {
    const [path] = /\/.*libfaketime.*$/m.exec(await mapsUnderFaketime(env)) ?? [];
    if (path !== undefined) return path;
    throw new Error("the command faketime does not load it");
  } catch (error) {
    throw new CoterieError("NOT_FOUND", "--clocks needs libfaketime, which is not installed", {
      hint: "install the Debian package faketime",
      cause: error,
    });
  }
}

/** The command fails if a killed process with the same id has left its semaphore in /dev/shm, so it is tried under further ids. */
async function mapsUnderFaketime(env: Env, triesLeft = 20): Promise<string> {
  // -m is for programs with several threads
  const words = ["-m", "-f", "+0", "cat", "/proc/self/maps"];
  try {
    return (await promisify(execFile)("faketime", words, { env })).stdout;
  } catch (error) {
    if (triesLeft === 1 || !String(error).includes("File exists")) throw error;
    return mapsUnderFaketime(env, triesLeft - 1);
  }
}

/**
 * With a monotonic clock that stays right, these functions of libfaketime 0.9.10 fail or return at once, and Python's `time.sleep` with
 * them. Debian 12 and Ubuntu 24.04 have this version.
 */
const brokenFunctions = ["clock_nanosleep", "timerfd_settime"];

/** Puts the library and the offset into the folder of a node. In this copy, the broken functions have other names, so libc's are used. */
export function prepareClock(node: NodeRecord, library: string): void {
  if (!existsSync(libraryPath(node))) {
    const copy = readFileSync(library);
    for (const name of brokenFunctions) {
      const at = copy.indexOf(`\0${name}\0`); // the first one is in the table of exported names
      if (at >= 0) copy.write("_", at + 1);
    }
    writeFileSync(libraryPath(node), copy);
  }
  writeClockOffset(node);
}

function libraryPath({ dataDir }: NodeRecord): string {
  return join(dataDir, "libfaketime.so");
}

/**
 * Words before a command on a node, and variables, that preload the library; none if clocks cannot be changed. The process id remains. The
 * library makes files in /dev/shm, and leaves them there when its process is killed, so the command gets a /dev/shm of its own.
 */
export function preloadClock(
  node: NodeRecord | undefined,
  hasClocks: boolean,
): { words: string[]; env: Env } {
  if (node === undefined || !hasClocks) return { words: [], env: {} };
  const script = 'mount -t tmpfs -o mode=1777 none /dev/shm && export LD_PRELOAD="$0" && exec "$@"';
  return {
    words: ["unshare", "--mount", "--", "sh", "-c", script, libraryPath(node)],
    env: {
      FAKETIME: undefined, // it would count more than the file
      FAKETIME_TIMESTAMP_FILE: offsetPath(node),
      FAKETIME_CACHE_DURATION: "0", // until the next second
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
      FAKETIME_FORCE_MONOTONIC_FIX: "0", // else waiting for a condition on this clock returns at once
    },
  };
}

function offsetPath({ dataDir }: NodeRecord): string {
  return join(dataDir, "clock-offset");
}

/** Changes the clocks of these nodes. Resolves when their programs see it; others get it when they start. */
export async function changeClocks(
  dir: string,
  chosen: readonly number[],
  offsetMs: number,
): Promise<TestnetRecord> {
  let record = readRecord(dir).record;
  // Each clock goes on record only once it is changed, since the next one may fail.
  for (const index of chosen) {
    writeClockOffset({ ...record.nodes[index]!, clockOffsetMs: offsetMs });
    record = changeNodes(dir, [index], { clockOffsetMs: offsetMs });
  }
  await sleep(1_001 - (Date.now() % 1_000)); // the library reads it again in the next second
  return record;
}

function writeClockOffset(node: NodeRecord): void {
  const { clockOffsetMs } = node;
  const path = offsetPath(node);
  writeFileSync(`${path}.new`, `${formatClockOffset(clockOffsetMs)}\n`);
  renameSync(`${path}.new`, path);
}

/** Milliseconds of `+10s` or `-2m`. Throws `USAGE`. */
export function parseClockOffset(text: string): number {
  const [, sign, time = ""] = /^([+-])(.*)$/.exec(text) ?? [];
  if (sign === undefined) {
    throw new CoterieError("USAGE", `a clock offset must look like +10s or -2m, not "${text}"`);
  }
  return (sign === "-" ? -1 : 1) * parseDuration(time, "a clock offset");
}

/** In seconds, as libfaketime reads it: `+10s`, `-0.5s`. */
export function formatClockOffset(offsetMs: number): string {
  return `${offsetMs < 0 ? "-" : "+"}${Math.abs(offsetMs) / 1_000}s`;
}

/** Such as `clock 1: +10s`, for each node whose clock is wrong. */
export function wrongClocks({ nodes }: Pick<TestnetRecord, "nodes">): string[] {
  return nodes
    .filter(({ clockOffsetMs }) => clockOffsetMs !== 0)
    .map(({ index, clockOffsetMs }) => `clock ${index}: ${formatClockOffset(clockOffsetMs)}`);
}

/** A command that has just begun has loaded its libraries by then. */
const loadMs = 1_000;

/** Throws `REFUSED` if a process of the program on one of these nodes does not read the time through libc. */
export async function checkClocks(nodes: readonly NodeRecord[]): Promise<void> {
  let found: string | undefined;
  const isFine = (): boolean => {
    found = nodes.map(findUnaffected).find((each) => each !== undefined);
    return found === undefined;
  };
  if (await waitUntil(isFine, { timeoutMs: loadMs, everyMs: 100 })) return;
  throw new CoterieError("REFUSED", `the clock cannot be changed: ${found}`, {
    hint: "only programs that read the time through libc are supported, such as those in C, Rust, Java, Python or JavaScript",
  });
}

function findUnaffected({ name, program }: NodeRecord): string | undefined {
  for (const { pid } of program === null ? [] : membersOf(program)) {
    try {
      const reason = unaffectedBecause(pid);
      if (reason === undefined) continue;
      return `on ${name}, "${readFileSync(`/proc/${pid}/comm`, "utf8").trim()}" ${reason}`;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== "ENOENT" && code !== "ESRCH") throw error; // it has ended
    }
  }
  return undefined;
}

function unaffectedBecause(pid: number): string | undefined {
  if (isGo(`/proc/${pid}/exe`)) return "is written in Go, and asks the kernel for the time";
  const maps = readFileSync(`/proc/${pid}/maps`, "utf8");
  if (maps === "" || maps.includes("libfaketime")) return undefined;
  return "is statically linked, or was started without LD_PRELOAD";
}

/** The linker of Go leaves a note near the beginning, also in programs that use libc for other things. */
const goNote = "\x04\0\0\0Go\0\0";
const headerBytes = 32 * 1024;

function isGo(path: string): boolean {
  const file = openSync(path, "r");
  try {
    const header = Buffer.alloc(headerBytes);
    readSync(file, header, 0, headerBytes, 0);
    return header.includes(goNote, 0, "latin1");
  } finally {
    closeSync(file);
  }
}

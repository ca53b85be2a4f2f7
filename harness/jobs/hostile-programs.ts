/** Programs that use more than they may. Perl can call the kernel directly, and is part of every Debian system. */

import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import type { JobExit, JobToRun } from "../../src/features/programs/jobs/executors/executor.ts";
import type { JobRunner } from "./run-job.ts";

export type HostileProgram = {
  readonly name: string;
  /** For `sh`. It gets its limit in bytes as `$LIMIT`, and writes to the file `over` when it has used as much. */
  readonly script: string;
  /** The limit that ends it. */
  readonly limit: "memory" | "disk" | "time";
};

const perl = (code: string): string => `perl -e '
  sub used { $used += $_[0]; if ($used >= $ENV{LIMIT} && !$over++) { open my $f, ">", "over" } }
  $MiB = "x" x 2**20;
  ${code}'`;

export const hostilePrograms: readonly HostileProgram[] = [
  {
    name: "memory",
    script: perl("while (1) { push @all, $MiB . 1; used(2**20) }"),
    limit: "memory",
  },
  {
    name: "memory of 20 processes",
    script: perl(
      "for (1..19) { fork || last } while (1) { push @all, $MiB . 1; used(20 * 2**20) }",
    ),
    limit: "memory",
  },
  {
    name: "files in memory",
    script: perl(`while (1) {
      open $all[$n++], ">", "/dev/shm/$n"; print { $all[-1] } $MiB or push @rest, $MiB . 1; used(2**20)
    }`),
    limit: "memory",
  },
  {
    name: "output",
    script: perl("while (1) { syswrite STDOUT, $MiB; used(2**20) }"),
    limit: "disk",
  },
  {
    name: "one file",
    script: perl('open F, ">", "file"; while (1) { syswrite F, $MiB; used(2**20) }'),
    limit: "disk",
  },
  {
    name: "many files",
    script: perl('while (1) { open F, ">", "/tmp/" . ++$n; syswrite F, $MiB; used(2**20) }'),
    limit: "disk",
  },
  {
    name: "empty files",
    script: perl('while (1) { open F, ">", ++$n; used(2**12) }'),
    limit: "disk",
  },
  {
    name: "deleted files",
    script: perl(`while (1) {
      open my $file, ">", "file"; unlink "file"; syswrite $file, $MiB; push @all, $file; used(2**20)
    }`),
    limit: "disk",
  },
  {
    name: "deleted files that are mapped into memory",
    script: perl(`require "syscall.ph";
      while ($used < 2 * $ENV{LIMIT}) {
        open my $file, "+>", "file"; unlink "file"; syswrite $file, $MiB;
        syscall(&SYS_mmap, 0, 4096, 1, 1, fileno $file, 0) == -1 && die; used(2**20)
      }
      sleep 60`),
    limit: "disk",
  },
  {
    name: "a closed folder",
    script: perl(`mkdir "closed"; chmod 0300, "closed";
      while (1) { open F, ">", "closed/" . ++$n; syswrite F, $MiB; used(2**20) }`),
    limit: "disk",
  },
  {
    name: "a folder whose name is not UTF-8",
    script: perl(`mkdir "\\xff";
      while ($used < 2 * $ENV{LIMIT}) { open F, ">", "\\xff/" . ++$n; syswrite F, $MiB; used(2**20) }`),
    limit: "disk",
  },
  { name: "endless loop", script: "trap '' TERM INT HUP; while :; do :; done", limit: "time" },
  {
    name: "a folder that takes long to measure",
    script: perl('while (++$n < $ENV{LIMIT} / 5000) { open F, ">", $n } while (1) {}'),
    limit: "time",
  },
  { name: "fork bomb", script: "bomb() { bomb | bomb & }; bomb; sleep 1000", limit: "time" },
  {
    name: "processes that replace each other",
    script: "perl -e 'while (1) { setpgrp; fork && exit }' & sleep 1000",
    limit: "time",
  },
];

export type HostileRun = {
  readonly exit: JobExit;
  readonly tookMs: number;
  /** From when it had used as much as it may until it had ended. */
  readonly overMs: number;
};

export async function runHostile(
  jobs: JobRunner,
  { script, limit }: HostileProgram,
  given: Pick<JobToRun, "memoryBytes" | "diskBytes" | "timeoutMs">,
): Promise<HostileRun> {
  const bytes = limit === "memory" ? given.memoryBytes : given.diskBytes;
  const startMs = Date.now();
  const run = jobs.start(`export LIMIT=${bytes}; ${script}`, {
    ...given,
    // only the limit in question ends it
    ...(limit === "time" ? {} : { timeoutMs: 60_000 }),
  });
  const exit = await run.ended;
  const endMs = Date.now();
  const file = join(run.folder, "work/over");
  const dueMs = limit === "time" ? startMs + given.timeoutMs : undefined;
  const overMs = existsSync(file) ? statSync(file).mtimeMs : (dueMs ?? endMs);
  return { exit, tookMs: endMs - startMs, overMs: endMs - overMs };
}

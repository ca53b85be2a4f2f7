/** What runs the jobs of other members: programs on this machine, or the engine of a cluster that it has access to. */

export interface Executor {
  /** Looks again at each call, since programs are installed and removed. Never rejects. */
  examine(): Promise<ExecutorReport>;
  /**
   * Runs the program of a job until it has ended, however it ends. No process of it is left then. Aborting the signal ends it within
   * a second; then this rejects with the signal's reason. Also rejects, with a `CoterieError`, if the program cannot be run here through
   * no fault of its own.
   */
  run(job: JobToRun, signal: AbortSignal): Promise<JobExit>;
  /** Pauses or resumes all jobs, also those that are started later. Missing if they do not run on the owner's machine. */
  setPaused?(isPaused: boolean): void;
  /** Its jobs go on while the daemon restarts. `run` with the same job then waits for the one that was started before. */
  readonly outlivesDaemon: boolean;
}

export type ExecutorReport = {
  /** Why no job can run here, and what to do about it. */
  readonly problem: string | null;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly limits: readonly LimitReport[];
};

/** Whether a limit really holds on this machine. */
export type LimitReport = {
  readonly limit: "files" | "network" | "memory" | "processes" | "cpus" | "disk" | "time";
  /** `watched` limits can be exceeded for a moment, until the job is ended. */
  readonly holds: "enforced" | "watched" | "no";
  /** By what, or why not. */
  readonly detail: string;
};

export type JobToRun = {
  /** 32 hex digits. */
  readonly id: string;
  /**
   * A folder for this job alone. The program runs in its folder `work`, which is empty at first. The executor writes the program's output
   * to the files `stdout` and `stderr`. If there is a file or link `stdin`, the program reads that.
   */
  readonly folder: string;
  /** Files and folders that the program finds in its working directory by these names, and can only read. */
  readonly inputs: readonly { readonly name: string; readonly path: string }[];
  /** The program and its arguments. No shell is involved. */
  readonly command: readonly string[];
  readonly cpus: number;
  readonly memoryBytes: number;
  /** For all that it writes, output included. */
  readonly diskBytes: number;
  /** Without the time in which it is paused. */
  readonly timeoutMs: number;
  /** Only for jobs of members that the owner of this machine trusts as much. */
  readonly isUnsandboxed: boolean;
};

export type JobExit = {
  /** As shells report it: 127 if there is no such program, 128 and the signal's number if a signal ended it. */
  readonly exitCode: number;
  /** Why it was ended, such as `it used more than 1 GiB of memory`. */
  readonly reason: string | null;
};

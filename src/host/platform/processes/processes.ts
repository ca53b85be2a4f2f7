/** What each system provides for `host/process`, which documents the functions. */
import type { ChildProcess, IOType } from "node:child_process";
import type { Socket } from "node:net";

/** A single process, or the root of a tree if it has `leadsGroup` or `mark`. */
export type ProcessIdentity = {
  readonly pid: number;
  /** Process ids are reused; the start time tells their owners apart. */
  readonly startedAt: string;
  /** It leads a session and a process group. */
  readonly leadsGroup?: true;
  /** Also finds members whose parent has ended. */
  readonly mark?: number;
};

export type TreeOptions = {
  readonly cwd?: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** At most nine descriptors. */
  readonly stdio: readonly (IOType | number)[];
  /** Keeps the command in our session and process group, so that it can use the terminal. */
  readonly sharesTerminal?: boolean;
};

export type StartedTree = {
  readonly child: ChildProcess;
  readonly tree: ProcessIdentity;
  /** Of the root, or 128 plus the number of the signal that ended it, as in shells. */
  readonly exitCode: Promise<number>;
};

/** The tree waits for a line on `gate`, and exits if that is closed instead. Without a gate it runs already. */
export type GatedTree = { readonly started: StartedTree; readonly gate?: Socket };

/** For a child that ended before it was identified. */
export function endedIdentity(pid: number): ProcessIdentity {
  return { pid, startedAt: "ended already" };
}

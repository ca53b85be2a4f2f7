/**
 * Runs a job's program in bubblewrap (0.8 or newer): without network, with only the given files, and without a way to gain rights. The
 * command line depends on nothing but what it is given, so that it can also run on another machine that has the same folders.
 */
import { chmodSync, chownSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf, ifPresent } from "../../../../host/files.ts";
import { jobLimits } from "../limits.ts";
import type { JobToRun } from "./executor.ts";
import { outputScript, scriptWords } from "./output-files.ts";
import { systemCallFilter } from "./system-calls.ts";

export type SandboxedJob = Pick<
  JobToRun,
  "folder" | "inputs" | "command" | "cpus" | "memoryBytes" | "diskBytes"
> & {
  /** Further folders with programs, which jobs can read at the same paths. */
  readonly programFolders: readonly string[];
  /** Real paths. Those inside `/usr`, which jobs can read, appear empty. */
  readonly dataDirs?: readonly string[];
  /** If true, the set-up reports its `JobStatus` on the socket `holdDescriptor`, and then waits for `releaseText` and its end. */
  readonly isHeld?: boolean;
};

export const holdDescriptor = 5;

export const { processesMax } = jobLimits;
/** Of the user `nobody`, who runs the jobs of a daemon that runs as root. */
const nobody = 65_534;

/** Who must own what a job is to read or write; undefined if that is the daemon's own user. */
export function sandboxOwner(): number | undefined {
  return process.getuid?.() === 0 ? nobody : undefined;
}

/** What programs need to start, to find their libraries, and to draw text. Nothing here is about this machine or its users. */
const systemFiles = [
  "/bin",
  "/sbin",
  "/lib",
  "/lib32",
  "/lib64",
  "/etc/alternatives",
  "/etc/fonts",
  "/etc/ImageMagick-6",
  "/etc/ImageMagick-7",
  "/etc/java-11-openjdk",
  "/etc/java-17-openjdk",
  "/etc/java-21-openjdk",
  "/etc/java-25-openjdk",
  "/etc/ld.so.cache",
  "/etc/localtime",
  "/etc/magic",
  "/etc/mime.types",
  "/etc/os-release",
  "/etc/perl",
  "/etc/python3.11",
  "/etc/python3.12",
  "/etc/python3.13",
  "/etc/python3.14",
  "/etc/protocols",
  "/etc/R",
  "/etc/services",
  "/etc/ssl/openssl.cnf",
  "/etc/texmf",
];

const syntheticFiles: Readonly<Record<string, string>> = {
  passwd: "job:x:1000:1000:job:/tmp:/bin/sh\n",
  group: "job:x:1000:\n",
  // Git makes up an address for the user only if the host's full name has a dot.
  hosts: "127.0.0.1 localhost\n::1 localhost\n127.0.1.1 job.localdomain job\n",
  "nsswitch.conf": "passwd: files\ngroup: files\nhosts: files\n",
};

/** A held sandbox waits for the content of its first file. */
export const releaseText = syntheticFiles["passwd"]!;

/** The start script passes them on descriptors 6 to 9, the last that all shells have, so that they never touch the disk. */
const passedFiles = Object.entries(syntheticFiles).map(([name, text], at) => {
  return { name, text, fd: holdDescriptor + 1 + at };
});

/** Creates what the sandbox needs in the job's folder: the working directory `work`, `tmp`, and the filter of system calls. */
export function prepareSandbox(folder: string): void {
  for (const name of ["work", "tmp"]) mkdirSync(join(folder, name), { recursive: true });
  writeFileSync(join(folder, "filter"), systemCallFilter());
  if (sandboxOwner() === undefined) return;
  chmodSync(folder, 0o711);
  for (const name of ["work", "tmp"]) chownSync(join(folder, name), nobody, nobody);
}

/**
 * Opens the files that bubblewrap and the program use. If memory runs out, the kernel ends jobs before anything else. The program can read
 * the environment of bubblewrap, so that is nearly empty. `$0` is the job's folder.
 */
const startScript = ({ isHeld }: SandboxedJob): string => `cd "$0" || exit
in=/dev/null
[ ! -e stdin ] || in=stdin
${outputScript}
[ ! -p /dev/fd/1 ] || chmod a+w /dev/fd/1 /dev/fd/2 # so that the jobs of root can reopen them
exec 3>status 4<filter <$in || exit
${passedFiles.map(({ fd, text }) => `exec ${fd}<<'END' || exit\n${text}END`).join("\n")}
${isHeld ? `exec ${passedFiles[0]!.fd}<&${holdDescriptor}` : ""}
echo 1000 >/proc/self/oom_score_adj
exec env -i PATH="$PATH" nice -n 19 "$@"`;

/** The command that runs the program, in a folder made by `prepareSandbox`. It writes the files `stdout`, `stderr` and `status`. */
export function sandboxCommand(job: SandboxedJob): string[] {
  return [...scriptWords(startScript(job), job), ...bubblewrap(job)];
}

/** The same for a daemon that runs as root. Its folders are closed to `nobody`, so they are first mounted where `nobody` can reach them. */
export function sandboxCommandOfRoot(job: SandboxedJob): string[] {
  const inputs = job.inputs.map(({ name }, index) => ({ name, path: `/mnt/${index}` }));
  const mounts = [
    ["--dev-bind", "/", "/"],
    ["--tmpfs", "/mnt"],
    ...job.programFolders.map((path) => ["--ro-bind-try", path, path]),
    ["--bind", job.folder, "/mnt/job"],
    ...job.inputs.map(({ path }, index) => ["--ro-bind", path, `/mnt/${index}`]),
  ];
  const user = [`--reuid=${nobody}`, `--regid=${nobody}`, "--clear-groups", "--no-new-privs"];
  const capabilities = ["--inh-caps=-all", "--bounding-set=-all"];
  const words = [
    "bwrap",
    "--die-with-parent",
    ...mounts.flat(),
    "setpriv",
    ...user,
    ...capabilities,
  ];
  const inner = bubblewrap({ ...job, folder: "/mnt/job", inputs, dataDirs: [] });
  return [...scriptWords(startScript(job), job), ...words, ...inner];
}

function bubblewrap({ folder, inputs, programFolders, ...job }: SandboxedJob): string[] {
  const options = [
    ["--unshare-user", "--unshare-pid", "--unshare-net", "--unshare-ipc", "--unshare-uts"],
    ["--unshare-cgroup-try", "--disable-userns", "--new-session", "--die-with-parent"],
    ["--uid", "1000", "--gid", "1000", "--hostname", "job"],
    ["--clearenv", ...environmentOptions(programFolders, job.cpus)],
    ["--ro-bind", "/usr", "/usr"],
    ...[...systemFiles, ...programFolders].map((path) => ["--ro-bind-try", path, path]),
    ...(job.dataDirs ?? []).map((path) => (path.startsWith("/usr/") ? ["--tmpfs", path] : [])),
    ...passedFiles.map(({ name, fd }) => ["--perms", "0444", "--file", `${fd}`, `/etc/${name}`]),
    ["--proc", "/proc"],
    ["--dev", "/dev"],
    ["--size", String(Math.ceil(job.memoryBytes / 2)), "--tmpfs", "/dev/shm"],
    ["--bind", `${folder}/tmp`, "/tmp"],
    ["--bind", `${folder}/work`, "/work"],
    ...inputs.map(({ name, path }) => ["--ro-bind", path, `/work/${name}`]),
    ["--remount-ro", "/dev", "--remount-ro", "/"], // both are in memory, and writable until here
    ["--chdir", "/work"],
    ["--json-status-fd", "3", "--seccomp", "4"],
    job.isHeld === true ? ["--info-fd", String(holdDescriptor)] : [],
  ];
  // the limit for processes counts for each namespace, so it is set inside
  const limits = ["--core=0", `--nproc=${processesMax}`, `--fsize=${job.diskBytes}`];
  return ["bwrap", ...options.flat(), "--", "prlimit", ...limits, "--", ...job.command];
}

function environmentOptions(programFolders: readonly string[], cpus: number): string[] {
  const path = programFolders.flatMap((folder) => [`${folder}/bin`, folder]);
  const environment = {
    PATH: [...path, "/usr/local/bin", "/usr/bin", "/bin", "/usr/sbin", "/sbin"].join(":"),
    HOME: "/tmp",
    USER: "job",
    LOGNAME: "job",
    LANG: "C.UTF-8",
    OMP_NUM_THREADS: String(cpus), // otherwise many programs start a thread for each core
  };
  return Object.entries(environment).flatMap(([name, value]) => ["--setenv", name, value]);
}

/** What the file `status` says, which `sandboxCommand` and `plainCommand` write. */
export type JobStatus = {
  /** The first process of the sandbox. All others end with it. */
  readonly pid: number | undefined;
  /** The inode of its PID namespace. */
  readonly pidNamespace: number | undefined;
  /** Undefined until the program has ended, and for good if it was never started; then `stderr` says why. */
  readonly exitCode: number | undefined;
};

export async function readStatus(folder: string): Promise<JobStatus> {
  const text = await readFile(join(folder, "status"), "utf8").catch((error: unknown) => {
    if (errnoOf(error) !== "ENOENT") throw error;
    return ""; // it is only just being started
  });
  return parseStatus(text);
}

/** For a job on this machine, whose status is in the page cache. Reading it in another thread would cost ten times as much. */
export function readLocalStatus(folder: string): JobStatus {
  return parseStatus(ifPresent(() => readFileSync(join(folder, "status"), "utf8"), ""));
}

export function parseStatus(text: string): JobStatus {
  const numberOf = (name: string): number | undefined => {
    const found = new RegExp(`"${name}": (\\d+)`).exec(text)?.[1];
    return found === undefined ? undefined : Number(found);
  };
  return {
    pid: numberOf("child-pid"),
    pidNamespace: numberOf("pid-namespace"),
    exitCode: numberOf("exit-code"),
  };
}

/**
 * A machine on which an ordinary user is logged in, with a real `systemd --user` and a journal. It
 * consists of namespaces and a cgroup, and has only loopback. Whatever is written to its /etc,
 * /home, /opt, /run, /usr and /var disappears with it. It shares /tmp with the test.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, vi } from "vitest";
import { unlessFailing } from "../../src/host/files.ts";
import { testedBuild } from "../../harness/releases/build.ts";

export type Result = { readonly code: number | null; readonly out: string; readonly err: string };

export const home = "/home/alice";
const uid = 4242;
const slice = `user.slice/user-${uid}.slice`;
const managerGroup = `${slice}/user@${uid}.service`;
const sessionGroup = `${slice}/session-1.scope`;
const asUser = ["setpriv", "--reuid=alice", "--regid=alice", "--init-groups"];
const rootEnv = { PATH: "/opt/bin:/usr/sbin:/usr/bin:/sbin:/bin", LANG: "C.UTF-8" };
const loginEnv = { ...rootEnv, HOME: home, USER: "alice", XDG_RUNTIME_DIR: `/run/user/${uid}` };

/** The first process, which reaps orphans until its input is closed. Its arguments are Node and the build. */
const boot = `
ip link set lo up
mount -t tmpfs -o mode=755 none /run
mkdir -p /run/systemd/system /run/opt/bin /run/opt/coterie

# The checkout and Node may be in folders that are closed to other users.
touch /run/opt/bin/node
mount --bind -o ro "$1" /run/opt/bin/node
cp "$2/package.json" /run/opt/coterie
cp -r "$2/bin" "$2/dist" /run/opt/coterie
chown -R ${uid} /run/opt/coterie # for the compile cache
mkdir /run/opt/coterie/node_modules
mount --bind -o ro "$2/node_modules" /run/opt/coterie/node_modules
ln -s ../coterie/bin/coterie.js /run/opt/bin/coterie
mount --rbind /run/opt /opt

for name in etc usr var; do
  layer=/run/layers/$name
  mkdir -p $layer/upper $layer/work
  mount -t overlay -o lowerdir=/$name,upperdir=$layer/upper,workdir=$layer/work none /$name
done
mkdir -p /var/log/journal /etc/systemd/user
for folder in /home /var/log/journal /etc/systemd/user /sys/fs/cgroup; do
  mount -t tmpfs -o mode=755 none $folder
done
ln -sf /opt/bin/node /usr/local/bin/node # for units, which have their own PATH
echo 127.0.0.1 localhost $(uname -n) >/etc/hosts
useradd --uid ${uid} --user-group --groups systemd-journal --create-home --no-log-init alice
install -d -o alice -g alice -m 700 /run/user/${uid}

# The journal derives a message's unit from this layout.
mount -t cgroup2 none /sys/fs/cgroup
cd /sys/fs/cgroup
mkdir -p init.scope ${managerGroup} ${sessionGroup}
chown -R alice: ${managerGroup}
echo $$ >init.scope/cgroup.procs
systemd-id128 new >/etc/machine-id
printf '[Journal]\\nReadKMsg=no\\nAudit=\\n' >/etc/systemd/journald.conf
install -D /dev/null /run/systemd/journal/flushed # or users get no journal of their own
/lib/systemd/systemd-journald >/dev/null 2>&1 &
timeout 20 sh -c 'until [ -S /run/systemd/journal/stdout ]; do sleep 0.05; done'
echo ready
cat`;

/** A reason for `skipAllFor`. */
export function userSystemdProblem(): string | undefined {
  if (process.getuid?.() !== 0) return "a systemd of the test's own needs root";
  return existsSync("/lib/systemd/systemd") ? undefined : "systemd is not installed";
}

/** Boots a machine for the running test, with `build` installed as /opt/bin/coterie. */
export async function startUserSystemd(build = testedBuild()): Promise<UserSystemd> {
  const mount = execFileSync("findmnt", ["-nft", "cgroup2", "-o", "TARGET"], { encoding: "utf8" });
  const cgroup = mkdtempSync(join(mount.trim(), "coterie-"));
  chmodSync(cgroup, 0o755);
  const unshare = ["unshare", "--cgroup", "--net", "--pid", "--kill-child", "--mount-proc"];
  const command = [...unshare, "sh", "-ec", boot, "boot", process.execPath, build];
  const first = spawnIn(cgroup, command, rootEnv);
  const ended = text(first.stderr);
  onTestFinished(async () => {
    await killAllIn(cgroup);
    execFileSync("find", [cgroup, "-type", "d", "-delete"]);
  });
  const outcome = await Promise.race([once(first.stdout, "data"), ended]);
  if (typeof outcome === "string") throw new Error(`the machine did not boot: ${outcome}`);
  const machine = new UserSystemd(cgroup, first.pid!);
  await machine.logIn();
  return machine;
}

export class UserSystemd {
  /** The variables of the user's shell, which systemd does not have. Tests may change them. */
  readonly env: NodeJS.ProcessEnv = { ...loginEnv };
  readonly #cgroup: string;
  readonly #proc: string;

  constructor(cgroup: string, unsharePid: number) {
    this.#cgroup = cgroup;
    this.#proc = `/proc/${unsharePid}`;
  }

  /** Runs a program as the user, in the home directory. */
  run(...command: string[]): Promise<Result> {
    return this.#enter(sessionGroup, [...asUser, ...command], this.env);
  }

  coterie(...words: string[]): Promise<Result> {
    return this.run("coterie", ...words);
  }

  systemctl(...words: string[]): Promise<Result> {
    return this.run("systemctl", "--user", ...words);
  }

  /** Runs a script as the user, and returns its trimmed output. Rejects if any command fails. */
  async sh(script: string, ...words: string[]): Promise<string> {
    return outputOf(script, await this.run("sh", "-ec", script, "sh", ...words));
  }

  /** Like `sh`, as the machine's root. */
  async shAsRoot(script: string, ...words: string[]): Promise<string> {
    const command = ["sh", "-ec", script, "sh", ...words];
    return outputOf(script, await this.#enter("init.scope", command, rootEnv));
  }

  /** Writes a file and its folders as the user. */
  async write(file: string, content: string, mode = "600"): Promise<void> {
    const script = 'mkdir -p "$1"; printf %s "$3" >"$2"; chmod "$4" "$2"';
    await this.sh(script, dirname(file), file, content, mode);
  }

  /** Returns the path by which the test reaches an absolute path of the machine. */
  path(inside: string): string {
    return join(this.#proc, "root", inside);
  }

  /** Returns the properties of a unit, such as `ActiveState` and `MainPID`. */
  async show(unit = "coterie"): Promise<Record<string, string>> {
    const lines = await this.sh('systemctl --user show "$1"', unit);
    return Object.fromEntries(lines.split("\n").map((line) => line.split(/=(.*)/, 2)));
  }

  /** Starts the user's systemd, and waits until it has tried to start each enabled unit. */
  async logIn(): Promise<void> {
    const script = "/lib/systemd/systemd --user --log-target=journal >/dev/null 2>&1 &";
    await this.#enter(managerGroup, [...asUser, "sh", "-c", script], loginEnv);
    const state = async () => (await this.systemctl("is-system-running", "--wait")).out;
    await expect.poll(state, { timeout: 60_000 }).toMatch(/running|degraded/);
  }

  /** Stops the user's systemd in order, and then kills the user's other processes. */
  async logOut(): Promise<void> {
    await this.systemctl("exit");
    await untilEmpty(join(this.#cgroup, managerGroup, "init.scope"));
    await killAllIn(join(this.#cgroup, slice));
    await this.sh('find "$XDG_RUNTIME_DIR" -mindepth 1 -maxdepth 1 -exec rm -rf {} +');
  }

  async #enter(group: string, command: string[], env: NodeJS.ProcessEnv): Promise<Result> {
    const ns = join(this.#proc, "ns");
    const nsenter = [
      "nsenter",
      `--mount=${ns}/mnt`,
      `--net=${ns}/net`,
      `--cgroup=${ns}/cgroup`,
      `--pid=${ns}/pid_for_children`,
    ];
    const words = [...nsenter, "env", `--chdir=${home}`, ...command];
    const child = spawnIn(join(this.#cgroup, group), words, env);
    child.stdin.end();
    const closed = once(child, "close");
    const [out, err] = await Promise.all([text(child.stdout), text(child.stderr), closed]);
    return { code: child.exitCode, out, err };
  }
}

function spawnIn(cgroup: string, command: string[], env: NodeJS.ProcessEnv) {
  const script = 'echo $$ >"$0/cgroup.procs"; umask 022; exec "$@"';
  return spawn("/bin/sh", ["-ec", script, cgroup, ...command], { env });
}

function outputOf(script: string, { code, out, err }: Result): string {
  if (code !== 0) throw new Error(`${script} exited with ${code}: ${out}${err}`);
  return out.trim();
}

async function killAllIn(cgroup: string): Promise<void> {
  writeFileSync(join(cgroup, "cgroup.kill"), "1");
  await untilEmpty(cgroup);
}

async function untilEmpty(cgroup: string): Promise<void> {
  // systemd may remove an empty group.
  const events = () => unlessFailing(() => readFileSync(join(cgroup, "cgroup.events"), "utf8"));
  await vi.waitUntil(() => !events()?.includes("populated 1"), 60_000);
}

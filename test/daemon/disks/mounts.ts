/** The kinds of disks that users have, mounted in a namespace of their own. It needs root. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { onTestFinished } from "vitest";

export const user = 65_534;

export type DiskKind = {
  readonly name: string;
  /** Mounts the disk at `media/disk`. */
  readonly script: string;
  /** Other users can read every file. */
  readonly isOpen: boolean;
  /** It ignores case, refuses `:`, and has no links. */
  readonly isExfat: boolean;
};

/** A loop device that is detached while it is in use goes away with its last user. */
const exfat = (options: string): string => `truncate -s 256M image; mkfs.exfat image
  loop=$(losetup --find --show image); trap 'losetup -d $loop' EXIT
  mount.exfat-fuse $loop media/disk -o ${options}`;
const bindfs = (options: string): string =>
  `mkdir -m 700 below; bindfs ${options} below media/disk`;

export const diskKinds: readonly DiskKind[] = [
  { name: "exFAT for all users", script: exfat("umask=0"), isOpen: true, isExfat: true },
  {
    name: "exFAT in a private directory, as desktops mount it",
    script: `chown ${user} media; chmod 700 media; ${exfat(`uid=${user},umask=022`)}`,
    isOpen: false,
    isExfat: true,
  },
  {
    name: "a mount that shows another owner",
    script: bindfs("--force-user=1 --perms=a+rwX --chown-ignore"),
    isOpen: true,
    isExfat: false,
  },
  {
    name: "a private mount that refuses chmod",
    script: bindfs(`--force-user=${user} --perms=0700 --chmod-deny --chown-deny`),
    isOpen: false,
    isExfat: false,
  },
];

/** `through` runs a command as the ordinary user, who sees the disk at `path`. The test sees it at `seen`. */
export async function mountDisk({ script }: DiskKind, folder: string) {
  const path = join(folder, "media/disk");
  // The namespace ends with its keeper, but the disk's server would live on in it.
  const keep = `mkdir -p media/disk; (${script}) >&2; echo mounted; cat; umount --lazy media/disk`;
  const keeper = spawn("unshare", ["--mount", "sh", "-ec", keep], { cwd: folder });
  const gone = once(keeper, "exit");
  onTestFinished(async () => {
    keeper.stdin.end();
    await gone;
  });
  let said = "";
  keeper.stderr.on("data", (chunk: Buffer) => void (said += chunk.toString()));
  await Promise.race([once(keeper.stdout, "data"), gone]);
  if (keeper.exitCode !== null) throw new Error(`cannot mount the disk: ${said}`);
  const asUser = ["setpriv", `--reuid=${user}`, `--regid=${user}`, "--clear-groups"];
  const through = ["nsenter", `--target=${keeper.pid}`, "--mount", `--wdns=${folder}`, ...asUser];
  return {
    path,
    seen: `/proc/${keeper.pid}/root${path}`,
    through,
    shell: (line: string): string =>
      execFileSync("env", [...through, "sh", "-ec", line], { encoding: "utf8" }),
  };
}

/**
 * The batch script of a job on a cluster. It gets the job's folder, the limits and the command of the sandbox as arguments, so nothing has
 * to be quoted. Files in the job's folder, which the program cannot see:
 *
 * - `batch.sh`, this script: the job may run while it is there. Removing it ends the job even if Slurm cannot be reached.
 * - `started`, a link that only one job can create, so that a job that was submitted twice runs once. It names the node.
 * - `ended` appears when all is over. It names the limit that the job was over, if any, or says `interrupted`.
 */
import { copyingPrefix } from "./output-files.ts";

export const batchScriptName = "batch.sh";

export type BatchLimit = "time" | "memory" | "disk";

export function batchArguments(limits: Readonly<Record<BatchLimit, number>>): string[] {
  const kib = (bytes: number): string => String(Math.floor(bytes / 1_024));
  return [String(Math.ceil(limits.time / 10)), kib(limits.memory), kib(limits.disk)];
}

export const batchScript = `#!/bin/sh
# FOLDER CENTISECONDS MEMORY_KIB DISK_KIB COMMAND...
cd "$1" || exit
time=$2 memory=$3 disk=$4
root=
shift 4
[ -e ${batchScriptName} ] || exit
ln -s "$SLURMD_NODENAME" started || exit 0

"$@" &
job=$!

end() {
  echo "$1" >limit
  # under root, the sandbox belongs to another user and does not end with its parent
  find_root
  kill -s KILL "$job" $(echo "$root" | tr -dc 0-9)
  exit
}

read_clock() {
  read -r uptime _ </proc/uptime
  now=\${uptime%.*}\${uptime#*.}
}

# Sets root, the folder in which the job's processes can be seen. While the sandbox is being set up, it still sees all of the node.
find_root() {
  [ -n "$root" ] && return
  first=/proc/$(sed -n 's/.*"child-pid": \\([0-9]*\\).*/\\1/p' status)/root
  [ "$first/work" -ef work ] && root=$first
}

measure_memory() {
  cat "$root"/proc/[0-9]*/smaps_rollup 2>/dev/null |
    awk '/^(Pss_Anon|Pss_Shmem|SwapPss):/ { kib += $2 } END { printf "%d", kib }'
}

# Opens folders that the job has closed, and counts files that were deleted while it has them open. An empty file counts as 4 KiB. Needs
# GNU find.
measure_disk() {
  {
    find . -type d ! -perm -700 -exec chmod u+rwx {} \\; , -printf '%i %k %s\\n'
    [ -z "$root" ] || find -L "$root"/proc/[0-9]*/fd -type f -links 0 -printf '%i %k %s\\n' | sort -u
  } 2>/dev/null | awk '
    { kib = $2 > $3 / 1024 ? $2 : $3 / 1024; sum += kib > 4 ? kib : 4 }
    END { printf "%d", sum }'
}

watch_time_and_memory() {
  ran=0
  read_clock
  while sleep 0.2; do
    [ -e ${batchScriptName} ] || end interrupted
    before=$now
    read_clock
    step=$((now - before))
    [ "$step" -lt 500 ] || step=20 # Slurm had suspended the job
    ran=$((ran + step))
    [ "$ran" -lt "$time" ] || end time
    find_root && [ "$(measure_memory)" -gt "$memory" ] && end memory
  done
}

# Measuring many files takes at most a sixth of the time.
watch_disk() {
  while sleep 0.5; do
    read_clock
    before=$now
    find_root
    [ "$(measure_disk)" -gt "$disk" ] && end disk
    read_clock
    sleep $(((now - before) / 20))
  done
}

watch_time_and_memory &
watchers=$!
watch_disk &
watchers="$watchers $!"
terminated=
trap 'terminated=yes; kill -s KILL "$job"' TERM
wait "$job"
code=$?
kill $watchers
# Slurm signals one process after another, so the program can die of SIGTERM before this script gets its own
[ "$code" != 143 ] || [ -n "$terminated" ] || sleep 1
grep -q exit-code status && for _ in $(seq 100); do
  [ -e ${copyingPrefix}1 ] || [ -e ${copyingPrefix}2 ] || break
  sleep 0.05
done
# the program's exit code is in the file status, unless the sandbox was killed
[ "$code" -le 128 ] || grep -q exit-code status || terminated=yes
[ -e limit ] || echo \${terminated:+interrupted} >limit
mv limit ended
`;

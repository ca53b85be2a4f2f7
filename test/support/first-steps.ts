import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect } from "vitest";
import { namespacesRefusal } from "./namespaces.ts";
import { temporaryFolder } from "./temporary-folder.ts";

const script = `set -e
trap '"$0" down --data-dir a; "$0" down --data-dir b' EXIT
COTERIE_WEB_LISTEN=127.0.0.1:0 "$0" up --detach --data-dir a
"$0" up --detach --data-dir b --join "$("$0" invite --data-dir a)"
"$0" restart --data-dir b
"$0" kv put greeting "it has arrived" --data-dir a >/dev/null
for try in $(seq 100); do "$0" kv get greeting --data-dir b && break; done
mkdir backups
"$0" backup --every 1d --to backups --data-dir a
rm backups/*
"$0" schedule run backup --data-dir a
timeout 60 sh -c 'until ls backups/*.backup 2>/dev/null; do sleep 0.1; done'
"$@"
"$0" testnet partition-test --rounds 1 --nodes 4 --for 1s --writes 20
cat a/*.log b/*.log`;

/** As the same user, on a machine without a network. */
const offline = [
  "unshare",
  "-cn",
  "--keep-caps",
  "sh",
  "-c",
  'ip link set lo up && exec "$@"',
  "sh",
];

/** Does with an installed command what a new user does first. `path` is that user's PATH. `also` is a command to run beside the daemons. */
export async function expectFirstStepsToWork(
  command: string,
  path: string,
  ...also: string[]
): Promise<void> {
  const cwd = temporaryFolder();
  const env = {
    PATH: path,
    HOME: cwd,
    COTERIE_NETWORK_LISTEN: "/ip4/127.0.0.1/tcp/0",
    COTERIE_NETWORK_MDNS: "false",
  };
  const through = (await namespacesRefusal()) === undefined ? offline : [];
  const [program, ...words] = [...through, "sh", "-c", script, command];
  const { stdout, stderr } = await promisify(execFile)(program, [...words, ...also], {
    cwd,
    env,
    timeout: 180_000,
  });
  expect(stdout).toContain("it has arrived\n");
  expect(stdout + stderr).not.toContain("ExperimentalWarning");
}

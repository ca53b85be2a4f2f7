/**
 * Small jobs by `coterie run --each`, and by GNU parallel over ssh: `npm run bench -- batch [--jobs 100,1000]`. Each job compresses a file,
 * which is sent to the worker, and its result comes back. Both have two slots on this machine, and parallel reuses one connection. It
 * starts several programs for each transfer, while Coterie sandboxes each job and flushes its files.
 */
import { execFile, spawn } from "node:child_process";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { launchPair } from "../../harness/daemon-pair.ts";
import { program, until } from "../../harness/daemon-process.ts";
import { sshd } from "../../harness/roaming/tunnel.ts";
import { printLoad, requireThat, withTemporaryFolder } from "../support/measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({ options: { jobs: { type: "string", default: "100,1000" } } });
const run = promisify(execFile);
const sshPort = 17_222;
const script = "gzip -c {} > {}.gz";

/** Resolves with the seconds that it took. Each run has other inputs, so that no cache helps. */
async function timed(count: number, work: (cwd: string) => Promise<string>): Promise<number> {
  return withTemporaryFolder(async (cwd) => {
    mkdirSync(join(cwd, "in"));
    for (let index = 0; index < count; index++)
      writeFileSync(join(cwd, "in", `${index}`), `${cwd} ${index}\n`.repeat(20));
    const startedAt = performance.now();
    const results = await work(cwd);
    const seconds = (performance.now() - startedAt) / 1_000;
    const made = readdirSync(results).filter((name) => name.endsWith(".gz"));
    requireThat(made.length === count, "each job has delivered its file");
    return seconds;
  });
}

await withTemporaryFolder(async (folder) => {
  await using stack = new AsyncDisposableStack();
  const { one, other } = await launchPair(folder);
  for (const daemon of [one, other]) stack.defer(() => daemon.kill());
  const coterie = (name: string, cwd: string, ...words: string[]) =>
    run(process.execPath, [program, "--data-dir", join(folder, name), ...words], { cwd });
  await coterie("other", folder, "lend", "--to", "one", "--cpus", "2", "--when", "always");
  await run("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", join(folder, "key")]);
  // With another home, the user's shell profile does not slow each session down.
  const server = spawn(
    "sh",
    ["-c", `exec ${sshd} -D -o SetEnv=HOME="$PWD" -o ListenAddress=127.0.0.1:${sshPort}`],
    {
      cwd: folder,
    },
  );
  stack.defer(() => void server.kill());
  const options = "-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=error";
  const shared = `-o ControlMaster=auto -o ControlPath=${folder}/master -o ControlPersist=5`;
  const ssh = `ssh -F /dev/null -i ${folder}/key -p ${sshPort} ${options} ${shared}`;
  await until("sshd answers", () =>
    run("sh", ["-c", `${ssh} 127.0.0.1 true >/dev/null 2>&1`]).then(
      () => true,
      () => false,
    ),
  );
  // The clean-up of each job would remove an empty folder while the next one uses it.
  mkdirSync(join(folder, "remote", "kept"), { recursive: true });
  printLoad("before");
  for (const count of values.jobs.split(",").map(Number)) {
    const ours = await timed(count, async (cwd) => {
      await coterie("one", cwd, "run", "--each", "in", "--out", "out", "--", "sh", "-c", script);
      return join(cwd, "out");
    });
    const theirs = await timed(count, async (base) => {
      const cwd = join(base, "in");
      const remote = [
        "--ssh",
        ssh,
        "-S",
        "2/127.0.0.1",
        "--workdir",
        join(folder, "remote"),
        "--trc",
        "{}.gz",
      ];
      await run("parallel", [...remote, script, ":::", ...readdirSync(cwd)], {
        cwd,
        env: { ...process.env, PARALLEL_HOME: folder },
      });
      return cwd;
    });
    console.log(
      `${count} jobs: Coterie ${ours.toFixed(1)} s, parallel ${theirs.toFixed(1)} s, ratio ${(ours / theirs).toFixed(2)}`,
    );
  }
});

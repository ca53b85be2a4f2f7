/** `lease run` on real daemons. `COTERIE_LEASE_ROUNDS` sets the number of faults. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { createCouncil } from "../../../../../harness/council.ts";
import { daemonOfTest } from "../../../../support/daemon-of-test.ts";
import { joining } from "../../../../../harness/daemon-pair.ts";
import {
  type DaemonProcess,
  plainEnvironment,
  program,
} from "../../../../../harness/daemon-process.ts";
import { needsLinux } from "../../../../support/skipping.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

beforeEach(({ skip }) => needsLinux({ skip }));

const rounds = Number(process.env["COTERIE_LEASE_ROUNDS"] ?? 6);

/** Every process inherits the file lock, so the kernel refuses it while any process of an earlier holder exists. */
const work = `exec 9>"$0"; flock -n 9 || { echo overlap; exit; }
  trap '' TERM HUP INT
  setsid -f sleep 60; env -i setsid -f sleep 60
  setsid -f sh -c 'for _ in $(seq 600); do setsid -f sleep 0.5; sleep 0.1; done'
  echo alone; timeout 1h sh -c "trap '' TERM; sleep 60"; :`;

const envOf = ({ info }: DaemonProcess) => ({
  ...plainEnvironment(),
  COTERIE_DATA_DIR: info.dataDir,
});

test(
  "a command that forks, detaches and ignores SIGTERM never runs twice at once",
  { timeout: rounds * 30_000 },
  async () => {
    const folder = temporaryFolder();
    const launch = (at: number, ...words: string[]) =>
      daemonOfTest({
        dataDir: join(folder, `${at}`),
        words: ["--name", `n${at}`, "--enable-faults", ...words],
      });
    const nodes = [await launch(0)];
    for (const at of [1, 2]) nodes.push(await launch(at, ...(await joining(nodes[0]!))));
    await createCouncil(nodes[0]!, nodes[1]!, nodes[2]!);

    const hold = async (at: number) => {
      const words = [
        "lease",
        "run",
        "x",
        "--ttl",
        "2s",
        "--",
        "sh",
        "-c",
        work,
        join(folder, "lock"),
      ];
      const child = spawn(process.execPath, [program, ...words], { env: envOf(nodes[at]!) });
      onTestFinished(() => void child.kill("SIGKILL"));
      const exited = once(child, "exit");
      expect(await once(createInterface({ input: child.stdout }), "line")).toEqual(["alone"]);
      return { at, child, exited };
    };
    const block = (at: number, others: DaemonProcess[]) => {
      const blockedPeers = others.map(({ info }) => info.peerId);
      return nodes[at]!.client.request("PUT /v1/faults", { json: { blockedPeers } });
    };
    type Step = (at: number, child: ChildProcess) => unknown;
    const faults: { inject: Step; heal?: Step; code?: number }[] = [
      { inject: (at) => block(at, nodes.toSpliced(at, 1)), heal: (at) => block(at, []), code: 7 },
      {
        inject: (_, child) => child.kill("SIGSTOP"),
        heal: (_, child) => child.kill("SIGCONT"),
        code: 7,
      },
      { inject: (_, child) => child.kill("SIGKILL") },
      {
        inject: (at) => nodes[at]!.signal("SIGSTOP"),
        heal: (at) => nodes[at]!.signal("SIGCONT"),
        code: 7,
      },
      {
        inject: (at) => nodes[at]!.kill(),
        heal: async (at) => (nodes[at] = await launch(at)),
        code: 7,
      },
      { inject: (_, child) => child.kill("SIGINT") },
    ];

    let holder = await hold(0);
    for (let round = 0; round < rounds; round++) {
      const { inject, heal, code } = faults[round % faults.length]!;
      const { at, child, exited } = holder;
      await inject(at, child);
      holder = await hold((at + 1) % nodes.length);
      await heal?.(at, child);
      const [exitCode] = await exited;
      if (code !== undefined) expect(exitCode, `round ${round}`).toBe(code);
    }
  },
);

test("the command can use the terminal", async () => {
  const daemon = await daemonOfTest({ dataDir: join(temporaryFolder(), "node") });
  await createCouncil(daemon);
  const line = `"$NODE" "$PROGRAM" lease run x -- sh -c 'read word </dev/tty; echo "got $word" >/dev/tty'`;
  const env = { ...envOf(daemon), NODE: process.execPath, PROGRAM: program };
  const { stdout } = spawnSync("script", ["-qec", line, "/dev/null"], {
    env,
    input: "yes\n",
    timeout: 25_000,
  });
  expect(String(stdout)).toContain("got yes");
});

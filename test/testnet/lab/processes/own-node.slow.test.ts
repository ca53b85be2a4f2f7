/** What a testnet starts reaches a node of the testnet, though the user's own daemon runs where commands look by default. */
import { join, relative } from "node:path";
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  expect,
  onTestFinished,
  test,
  vi,
} from "vitest";
import { scriptOf } from "../../../../src/host/platform/shell.ts";
import { testnet } from "../../../../testnet/index.ts";
import { LiveTestnet } from "../../../../testnet/lab/processes/nodes.ts";
import { programCommand } from "../../../../testnet/lab/processes/program.ts";
import { runCommand } from "../../../../testnet/lab/processes/run-command.ts";
import { createRecord, nodeDir, readRecord } from "../../../../testnet/lab/record/testnet.ts";
import { temporaryFolder } from "../../../support/cli-process.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import {
  type DaemonProcess,
  launchDaemon,
  program,
  until,
} from "../../../../harness/daemon-process.ts";
import { namespacesRefusal } from "../../../support/namespaces.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { patient } from "../../../support/testnet.ts";
import { runMain } from "../../run-command.ts";

const home = temporaryFolder();
const cli = scriptOf([process.execPath, program]);
const writer = `${cli} kv put from-{index} v; echo "exit $?"; sleep 600`;
let real: DaemonProcess;

beforeAll(async () => void (real = await launchDaemon({ dataDir: join(home.path, "coterie") })));
afterAll(async () => {
  await real.kill();
  home[Symbol.dispose]();
});
beforeEach(() => {
  needsUnix("sh");
  vi.stubEnv("XDG_DATA_HOME", home.path);
  vi.stubEnv("COTERIE_DATA_DIR", real.info.dataDir);
});
afterEach(() => void vi.unstubAllEnvs());

async function expectRealNodeUntouched(): Promise<void> {
  expect((await real.client.request("GET /v1/kv/{ns}", { ns: "default" })).items).toEqual([]);
}

test.for(["loopback", "netns"] as const)(
  "programs and commands reach their own node on %s",
  patient,
  async (net, { skip }) => {
    const reason = net === "netns" ? await namespacesRefusal() : undefined;
    skip(reason !== undefined, reason);
    await using running = await testnet({ nodes: 2, daemon: true, net, program: writer });
    await until("both have written", () =>
      [0, 1].every((at) => running.log(at).includes("exit 0")),
    );
    await expectRealNodeUntouched();
    await running.partition(0, 1);
    expect(await running.exec(1, `${cli} kv put cut v`)).toMatchObject({ code: 0 });
    expect(await running.exec(0, `${cli} kv get cut`)).toMatchObject({ code: 1 });
    const dataDir = running.dataDir(1);
    expect(await coterie(["kv", "get", "cut"], { dataDir })).toMatchObject({ code: 0 });
    const place = { dir: join(dataDir, ".."), env: process.env, timeoutMs: 30_000 };
    const ofNoNode = await runCommand(`${cli} status --json`, place);
    expect(JSON.parse(ofNoNode.stdout)).toMatchObject({ name: "node-0" });
  },
);

test("without daemons, a program finds none", patient, async () => {
  await using running = await testnet({ nodes: 1, net: "loopback", program: writer });
  await until("it has tried", () => /exit \d/.test(running.log(0)));
  expect(running.log(0)).toContain("exit 3");
  await expectRealNodeUntouched();
});

test("a program's folder is outside the data directory, and its path is inserted as it is", () => {
  const dir = createRecord(join(home.path, "$&"), ["/ip4/127.0.0.1/tcp/0"]);
  const { words, env } = programCommand(dir, readRecord(dir).record.nodes[0], "{folder}", {});
  expect(relative(nodeDir(dir, 0), env["COTERIE_FOLDER"]!)).toMatch(/^\.\./);
  expect(words.at(-1)).toBe(env["COTERIE_FOLDER"]);
});

test("with a long path, clients follow a daemon through restart and down", patient, async () => {
  const dir = join(home.path, "d".repeat(120));
  await runMain(["up", "-n", "1", "--dir", dir]);
  onTestFinished(async () => void (await runMain(["down", "--dir", dir])));
  const { client, node } = new LiveTestnet(dir).find(0)!;
  const place = { dataDir: node.dataDir, endsWithinMs: 90_000 };
  expect(await coterie(["restart", "--wait-healthy"], place)).toMatchObject({ code: 0 });
  expect(await client.request("GET /v1/status")).toMatchObject({ name: "node-0" });
  expect(await coterie(["down"], place)).toMatchObject({ code: 0 });
});

/** A program of the user in network namespaces, without daemons. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { NodeReport } from "../../../../testnet/run/steps/status-report.ts";
import { historyPath } from "../../../../testnet/lab/record/history-file.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { namespacesRefusal } from "../../../support/namespaces.ts";
import { patient, Testnet } from "../../../support/testnet.ts";

const script = (name: string): string =>
  `'${process.execPath}' '${join(import.meta.dirname, name)}'`;

async function startProgram(command: string, ...options: string[]): Promise<Testnet> {
  const testnet = new Testnet();
  await testnet.json("up", "-n", "3", "--no-daemon", "--program", command, ...options);
  return testnet;
}

/** What `echo-client.ts` on a node prints. */
async function ask(testnet: Testnet, from: string, to: string, count = 1): Promise<string[]> {
  const client = join(import.meta.dirname, "echo-client.ts");
  const words = ["--program", "--", process.execPath, client, to, String(count)];
  const { out } = await testnet.run("exec", from, ...words);
  return out.split("\n").slice(0, -1);
}

test(
  "a program is cut off, killed, paused and started like its node",
  patient,
  async ({ skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    const testnet = await startProgram(`${script("echo-server.ts")} {index} {addresses}`);
    const isReachable = async (): Promise<boolean> =>
      Number((await ask(testnet, "0", "10.77.0.2"))[0]) >= 0;
    await until("the program answers", isReachable);
    const { out: log } = await testnet.run("logs", "1");
    expect(log).toBe("node 1 of 10.77.0.1,10.77.0.2,10.77.0.3 listens\n");

    for (const [fault, nodes, heard, end, ...ended] of [
      ["partition", ["0", "1-2"], "silent", "heal"],
      ["pause", ["1"], "silent", "resume", "1"],
      ["kill", ["1"], "closed", "start", "1"],
    ] as const) {
      await testnet.json(fault, ...nodes);
      expect(await ask(testnet, "0", "10.77.0.2"), fault).toEqual([heard]);
      await testnet.json(end, ...ended);
      await until(`${end} helps`, isReachable);
    }
    expect(readFileSync(historyPath(testnet.dir), "utf8")).toBe(
      '{"process":1,"type":"info","f":"killed"}\n',
    );
    await testnet.json("down");
  },
);

test("status says how a program ended", patient, async ({ skip }) => {
  const reason = await namespacesRefusal();
  skip(reason !== undefined, reason);
  const testnet = await startProgram(
    "sleep 1; case {index} in 0) exit 3;; 1) kill -SEGV $$;; 2) sleep 600;; esac",
  );
  const exits = async () => {
    const { nodes } = await testnet.json<{ nodes: NodeReport[] }>("status");
    return nodes.map(({ programExit }) => programExit);
  };
  await until("two have ended", async () => (await exits()).filter(Boolean).length === 2);
  expect(await exits()).toEqual(["exit code 3", "SIGSEGV", null]);
  const { err } = await testnet.run("status");
  expect(err).toContain("the program on node-1 has ended: SIGSEGV");
  await testnet.json("down");
});

test("down keeps the history of the clients", patient, async ({ skip }) => {
  const reason = await namespacesRefusal();
  skip(reason !== undefined, reason);
  const event = JSON.stringify({ process: 0, type: "invoke", f: "lead" });
  const testnet = new Testnet();
  const up = [
    "up",
    "-n",
    "1",
    "--no-daemon",
    "--program",
    `echo '${event}' >>{history}; sleep 600`,
  ] as const;
  await testnet.json(...up);
  const { history } = await testnet.json<{ history: string }>("down");
  expect(readFileSync(history, "utf8")).toBe(`${event}\n`);
  await testnet.json(...up);
  expect(readFileSync(history, "utf8")).toBe(`${event}\n`);
  await testnet.json("down");
});

test("a program is not root, and may listen on any port", patient, async ({ skip }) => {
  const reason = await namespacesRefusal();
  skip(reason !== undefined, reason);
  const server = `require("net").createServer().listen(80, () => console.log(process.getuid()))`;
  const testnet = new Testnet();
  const program = `'${process.execPath}' -e '${server}'`;
  await testnet.json("up", "-n", "1", "--no-daemon", "--program", program);
  const log = async (): Promise<string> => (await testnet.run("logs", "0")).out;
  await until("it listens", async () => (await log()) !== "");
  expect(await log()).toBe(`${process.getuid?.() || 65_534}\n`);
  await testnet.json("down");
});

test("links are shaped for all packets", patient, async ({ skip }) => {
  const reason = await namespacesRefusal();
  skip(reason !== undefined, reason);
  const testnet = await startProgram(script("echo-server.ts"));
  const other = "10.77.0.2";
  await until("the program answers", async () => Number((await ask(testnet, "0", other))[0]) >= 0);

  await testnet.json("link", "0>1", "--latency", "60ms");
  const delayed = (await ask(testnet, "0", other, 5)).map(Number);
  expect(delayed).toHaveLength(5);
  expect(Math.min(...delayed)).toBeGreaterThanOrEqual(59);
  await testnet.json("link", "0", "1", "--clear");
  expect(Math.min(...(await ask(testnet, "0", other, 5)).map(Number))).toBeLessThan(59);

  await testnet.json("link", "0", "1", "--loss", "100%");
  expect(await ask(testnet, "0", other)).toEqual(["silent"]);
  await testnet.json("link", "0", "1", "--reset", "0.999");
  expect((await ask(testnet, "0", other, 1_000_000)).at(-1)).toBe("closed");
  await testnet.json("down");
});

test(
  "a node behind a router reaches others, and they reach it only with answers",
  patient,
  async ({ skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    const testnet = await startProgram(script("echo-server.ts"), "--nat", "none,easy,hard");
    for (const inside of ["1", "2"]) {
      await until(
        "it gets answers",
        async () => Number((await ask(testnet, inside, "10.77.0.1"))[0]) >= 0,
      );
    }
    const [address, router] = ["10.77.0.2", "10.79.0.2"];
    for (const outside of ["0", "2"]) {
      expect(await ask(testnet, outside, address)).toEqual(["silent"]);
      expect(await ask(testnet, outside, router)).toEqual(["silent"]);
    }
    await testnet.json("down");
  },
);

test(
  "a program that ends at once is reported, and so is one without a purpose",
  patient,
  async ({ skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    const testnet = new Testnet();
    for (const program of ["no-such-program", "again-no-program"]) {
      const { err } = await testnet.run("up", "--no-daemon", "--program", program);
      expect(err).toMatch(/the program on node-\d exited immediately: exit code 127: .* not found/);
      expect(err).toContain(program);
    }
    expect((await new Testnet().run("up", "--no-daemon")).err).toContain("needs a --program");
  },
);

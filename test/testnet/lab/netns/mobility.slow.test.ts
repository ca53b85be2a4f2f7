import { expect, test } from "vitest";
import {
  waitForConvergence,
  waitForMemberStatus,
} from "../../../../testnet/judge/checkers/convergence.ts";
import { testnet as startTestnet } from "../../../../testnet/index.ts";
import { namespacesRefusal } from "../../../support/namespaces.ts";
import { patient, Testnet } from "../../../support/testnet.ts";
import { Model } from "../../run/steps/acknowledged-writes.ts";

const within = { timeoutMs: 30_000 };

test(
  "a laptop is offline while it sleeps, and has the state soon after it wakes with a new address",
  patient,
  async ({ skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    const testnet = new Testnet();
    await testnet.json("up", "-n", "3", "--net", "netns");
    const [first, second, laptop] = testnet.live() as [never, never, never];
    const asleep = testnet.json("sleep", "2", "--for", "8s");
    const laptopNode = testnet.record.nodes.slice(2);
    const isOffline = await waitForMemberStatus([first, second], laptopNode, "offline", within);
    expect(isOffline.disagreements).toEqual([]);
    await new Model("default").put(first, "written", "meanwhile");
    expect(await testnet.json("roam", "2")).toEqual({ moved: [{ node: 2, address: "10.77.2.3" }] });
    expect(await asleep).toEqual({ asleep: [2] });
    const healed = await waitForConvergence([first, second, laptop], within);
    expect(healed).toMatchObject({ equal: true });
    const isBack = await waitForMemberStatus(testnet.live(), testnet.record.nodes, "alive", within);
    expect(isBack.disagreements).toEqual([]);

    await testnet.json("partition", "0-1", "2");
    await testnet.json("roam", "2");
    await new Model("default").put(first, "written", "in a partition");
    expect((await testnet.run("converge", "--timeout", "2s")).code).toBe(4);
  },
);

test(
  "a node that roams behind NAT can only dial out, until it roams out again",
  patient,
  async ({ skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    const node = `"${process.execPath}" -e`;
    const program = `${node} 'net.createServer((s) => s.on("error", Boolean).end(s.remoteAddress)).listen({port}, "0.0.0.0")'`;
    await using net = await startTestnet({ nodes: 2, net: "netns", program });
    /** The address at which `to` sees `from`, or nothing if `from` cannot connect. */
    const seenAt = async (from: number, to: number): Promise<string> => {
      const port = net.peers(from)[to]!.split(":")[1];
      const client = `net.connect(${port}, "${net.addresses[to]}").setTimeout(2000, process.exit).pipe(process.stdout)`;
      return (await net.exec(from, `${node} '${client}'`)).stdout;
    };

    await net.roam(1, { nat: "hard" });
    await expect.poll(() => seenAt(1, 0)).toBe("10.79.2.2");
    expect(await seenAt(0, 1)).toBe("");
    await net.roam(1);
    await expect.poll(() => seenAt(1, 0)).toBe("10.79.3.2");
    await net.roam(0, { nat: "easy" });
    await net.roam(1, { nat: "none" });
    await expect.poll(() => seenAt(0, 1)).toBe("10.79.2.1");
  },
);

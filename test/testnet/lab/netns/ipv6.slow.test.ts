/** Partitions between network namespaces leave no way through for IPv6. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { logPath } from "../../../../testnet/lab/processes/launch.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { namespacesRefusal } from "../../../support/namespaces.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { patient, Testnet } from "../../../support/testnet.ts";

async function startBeacons(env: Record<string, string> = {}): Promise<Testnet> {
  const testnet = new Testnet(undefined, env);
  const program = `'${process.execPath}' '${join(import.meta.dirname, "beacon.ts")}'`;
  await testnet.json("up", "-n", "3", "--no-daemon", "--program", program);
  return testnet;
}

/** What a node hears from the others during its next ten rounds, such as `1 multicast`. */
async function heardBy({ record }: Testnet, index: number): Promise<string[]> {
  const rounds = () => readFileSync(logPath(record.nodes[index]!.dataDir), "utf8").split("round\n");
  const from = rounds().length + 2;
  await until("ten rounds have passed", () => rounds().length > from + 10);
  return [
    ...new Set(
      rounds()
        .slice(from, from + 10)
        .join("")
        .match(/.+/g),
    ),
  ].toSorted();
}

const from = (...nodes: number[]): string[] =>
  nodes.flatMap((node) => [`${node} multicast`, `${node} unicast`]);

test("link-local and multicast packets are cut, also one way", patient, async ({ skip }) => {
  const reason = await namespacesRefusal();
  skip(reason !== undefined, reason);
  const testnet = await startBeacons();
  skip(testnet.record.netns!.cutBy !== "nft", "nft is not installed");
  const heard = () => Promise.all([0, 1, 2].map((index) => heardBy(testnet, index)));
  const all = [from(1, 2), from(0, 2), from(0, 1)];
  await expect.poll(heard, { timeout: 30_000 }).toEqual(all);

  await testnet.json("partition", "0");
  expect(await heard()).toEqual([[], from(2), from(1)]);

  await testnet.json("partition", "0>1");
  await testnet.run(
    "exec",
    "all",
    "--program",
    "--",
    "sh",
    "-c",
    "PATH=$PATH:/usr/sbin:/sbin ip neigh flush dev eth0",
  );
  expect(await heard()).toEqual([from(1, 2), from(2), from(0, 1)]);

  await testnet.json("heal");
  expect(await heard()).toEqual(all);
});

test("without nft, nodes have no IPv6 between them", patient, async ({ skip }) => {
  const reason = await namespacesRefusal();
  skip(reason !== undefined, reason);
  const tools = temporaryFolder();
  writeFileSync(join(tools, "nft"), "#!/bin/sh\nexit 1\n", { mode: 0o755 });
  const testnet = await startBeacons({ PATH: `${tools}:${process.env["PATH"]}` });
  expect(testnet.record.netns!.cutBy).toBe("route");
  await testnet.json("sleep", "1"); // A device that comes up again would get a new address.
  await testnet.json("wake", "1");
  await testnet.json("partition", "0");
  expect(await heardBy(testnet, 0)).toEqual([]);
  const { out } = await testnet.run("exec", "1", "--program", "--", "cat", "/proc/net/if_inet6");
  expect([out.includes(" lo\n"), out.includes("eth0")]).toEqual([true, false]);
});

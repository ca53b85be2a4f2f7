/** Real daemons behind routers with NAT: two where others can reach them, two behind easy routers, one behind a hard one. */
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Peer } from "../../../../src/features/network/members/routes.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { namespacesRefusal } from "../../../support/namespaces.ts";
import { patient, Testnet } from "../../../support/testnet.ts";

const [easy, easyToo, hard] = ["2", "3", "4"] as const;

test(
  "members behind routers exchange files, directly where that is possible, also after their relay is gone",
  patient,
  async ({ skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    const testnet = new Testnet();
    await testnet.json("up", "-n", "5", "--net", "netns", "--nat", "none,none,easy,easy,hard");
    const run = async (node: string, ...words: string[]): Promise<void> => {
      const { code, err } = await testnet.run("exec", node, "--", ...words);
      expect(code, err).toBe(0);
    };
    const connection = async (from: string, to: string): Promise<Peer | undefined> => {
      const { client } = testnet.live().find(({ node }) => node.index === Number(from))!;
      const { peers } = await client.request("GET /v1/peers");
      return peers.find(({ name }) => name === `node-${to}`);
    };

    const file = join(testnet.dir, "file");
    writeFileSync(file, randomBytes(3_000_000));
    for (const [from, to] of [
      [easy, easyToo],
      [easyToo, hard],
      [hard, easy],
    ] as const) {
      await until(`${from} and ${to} are connected`, async () => {
        return (await connection(from, to)) !== undefined;
      });
      const name = `from-${from}`;
      await run(from, "share", "add", file, "--name", name);
      await run(to, "share", "get", name, "--output", join(testnet.dir, name));
      expect(readFileSync(join(testnet.dir, name)).equals(readFileSync(file))).toBe(true);
    }
    await until("two easy routers need no relay", async () => {
      return (await connection(easy, easyToo))?.relay === null;
    });
    const direct = await connection(easy, easyToo);

    const relay = (await connection(easy, hard))?.relay?.name;
    expect(["node-0", "node-1"]).toContain(relay);
    const ping = async (to: string): Promise<Peer> => {
      const { out } = await testnet.run("exec", easy, "--", "ping", `node-${to}`, "-c1", "--json");
      return JSON.parse(out).pings[0];
    };
    expect(await ping(easyToo)).toMatchObject({ path: "punched", relay: null });
    expect(await ping(hard)).toMatchObject({ path: "relayed", relay: { name: relay } });
    await testnet.json("kill", relay!.slice(-1));
    const other = relay === "node-0" ? "node-1" : "node-0";
    await until("another member relays", async () => {
      return (await connection(easy, hard))?.relay?.name === other;
    });
    expect((await connection(easy, easyToo))?.connectedMs).toBeGreaterThan(direct!.connectedMs);
    await testnet.json("down");
  },
);

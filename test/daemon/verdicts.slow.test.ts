/** What `status --check` says when connections exist, but do not work. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { enterNamespaceWords } from "../../testnet/lab/netns/namespaces.ts";
import type { Client } from "../../src/client/client.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { connected, joining } from "../../harness/daemon-pair.ts";
import { namespacesRefusal } from "../support/namespaces.ts";
import { needsProgram } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { Testnet } from "../support/testnet.ts";

async function expectVerdict({ client }: { client: Client }, healthy: boolean, text: string) {
  await expect
    .poll(() => client.request("GET /v1/health"), { timeout: 90_000, interval: 250 })
    .toMatchObject({ healthy, summary: expect.stringContaining(text) });
}

test("a copied data directory is named on all machines, until the copy stops", async () => {
  const folder = temporaryFolder();
  const launch = (dir: string, name: string, ...words: string[]) =>
    daemonOfTest({ dataDir: join(folder, dir), words: ["--name", name, ...words] });
  const ann = await launch("ann", "ann");
  const first = await launch("bob", "bob", ...(await joining(ann)));
  await connected(ann, first);
  first.signal("SIGTERM");
  await first.ended;
  execFileSync("cp", ["-Rp", join(folder, "bob"), join(folder, "copy")]);
  const [bob, copy] = [await launch("bob", "bob"), await launch("copy", "bob")];
  for (const each of [bob, copy]) await expectVerdict(each, false, "This node is running twice");
  await expectVerdict(ann, true, "bob is running twice");
  await copy.kill();
  for (const each of [ann, bob]) await expectVerdict(each, true, "Both members agree.");
});

test("a node that gets no large packets is unhealthy", async (context) => {
  const refusal = await namespacesRefusal();
  context.skip(refusal !== undefined, refusal);
  needsProgram(context, "/usr/sbin/nft");
  const testnet = new Testnet();
  await testnet.json("up", "-n", "2", "--net", "netns");
  const nft = (rules: string) =>
    execFileSync("env", [
      ...enterNamespaceWords(testnet.record.netns!.holder.pid, 1),
      "/usr/sbin/nft",
      rules,
    ]);
  nft("add table inet f; add chain inet f in { type filter hook input priority 0; }");
  nft("add rule inet f in meta length > 1400 drop");
  await testnet.run("exec", "0", "--", "kv", "put", "k", "x".repeat(20_000));
  await expectVerdict(testnet.live()[1]!, false, "no state has got through");
  nft("delete table inet f");
  await expectVerdict(testnet.live()[1]!, true, "Both members agree");
});

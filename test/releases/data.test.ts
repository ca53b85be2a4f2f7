/** One migration and one restore with real daemons. data.ci.test.ts has whole networks of every release. */
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Client } from "../../src/client/client.ts";
import { coterieJson } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { expectedNodes, unpack } from "./fixture.ts";
import { readValues } from "./network.ts";

/** The first release has the oldest schema. */
const release = "4c7cefb";

async function expectAsRecorded(client: Client, folder: string): Promise<void> {
  const [recorded] = expectedNodes(folder);
  const status = await client.request("GET /v1/status");
  expect(status).toMatchObject(recorded.identity);
  expect(status.state.namespaces).toContainEqual(expect.objectContaining(recorded.namespace));
  expect(await readValues(client, "default")).toMatchObject(recorded.values);
  const { shares } = await client.request("GET /v1/shares");
  expect(shares.map(({ name, root, copiesMin }) => [name, root, copiesMin])).toEqual(
    recorded.shares,
  );
}

test("an old data directory starts with its identity, values and shares, and so does a restored backup of it", async () => {
  const folder = unpack(release, "network");
  const migrated = await daemonOfTest({ dataDir: join(folder, "ann") });
  await expectAsRecorded(migrated.client, folder);

  const file = join(folder, "new.backup");
  await coterieJson(["backup", file], migrated.info);
  await migrated.kill();
  const dataDir = join(folder, "restored");
  await coterieJson(["restore", file], { dataDir });
  const { client } = await daemonOfTest({ dataDir });
  await expectAsRecorded(client, folder);
  expect(
    await client.request("POST /v1/counter/{ns}/{key}", {
      ns: "default",
      key: "visits",
      json: { by: "1" },
    }),
  ).toMatchObject({ value: "13" });
});

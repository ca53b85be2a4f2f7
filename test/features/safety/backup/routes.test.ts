import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { BackupReader } from "../../../../src/features/safety/backup/format.ts";
import { backupRoutes } from "../../../../src/features/safety/backup/routes.ts";
import { stateHash } from "../../../../src/state/storage/fingerprints.ts";
import { register } from "../../../../harness/state.ts";
import { collect, serveRoutes } from "../../../support/api-server.ts";
import { createFeatureContext } from "../../../support/feature-context.ts";
import { writeKeyFiles } from "./fixture.ts";

test("a backup holds the node's files, those of its features, and all entries", async () => {
  const context = await createFeatureContext();
  onTestFinished(() => context.stop());
  for (const name of ["config.toml", "plugin.json", "other.json"]) {
    writeFileSync(join(context.paths.root, name), `# ${name}`, { mode: 0o600 });
  }
  writeKeyFiles(context);
  await context.node.write("default", [register("a"), register("b")]);
  const features = new Map([["plugin", { backupFiles: ["plugin.json", "missing.json"] }]]);
  const daemon = { ...context.daemon, features: () => features };
  const { client } = await serveRoutes(backupRoutes({ ...context, daemon }));
  const reader = new BackupReader();
  const chunks = await collect(client.streamBytes("GET /v1/backup"));
  const records = chunks.flatMap((chunk) => reader.push(chunk));
  reader.finish();
  expect(records).toMatchObject([
    { kind: "info", info: { peerId: context.identity.peer, name: "falcon" } },
    { kind: "file", name: "config.toml", text: "# config.toml" },
    { kind: "file", name: "identity.key" },
    { kind: "file", name: "network.json" },
    { kind: "file", name: "plugin.json", text: "# plugin.json" },
    { kind: "bundles" },
    { kind: "file", name: "namespaces.json" },
    { kind: "end", sum: stateHash(context.state) },
  ]);
});

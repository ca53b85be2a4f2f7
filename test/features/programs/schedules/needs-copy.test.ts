import { expect, onTestFinished, test } from "vitest";
import { needsCopy } from "../../../../src/features/programs/schedules/needs-copy.ts";
import { launcher } from "../../../../src/host/process/launcher.ts";
import { createFeatureContext } from "../../../support/feature-context.ts";

test.for([
  ["LAUNCHER backup --to /mnt/a -n b", "once backed up"],
  ["LAUNCHER backup --verify node.backup", "never"],
  ["LAUNCHER import --to x", "never"],
  ["restic backup --to /mnt", "never"],
  ["coterie --data-dir /d backup node.backup", "once backed up"],
  ["sh -c cd /mnt && coterie export | gzip -n >all.gz", "once backed up"],
  ["coterie export -n app,@m out", "always"],
  ["coterie import --namespace='@m' in", "always"],
  ["coterie export -n @more", "never"],
  ["coterie --json kv export -n @m", "never"],
  ["coterie backup --verify node.backup", "never"],
  ["restic backup /home", "never"],
] as const)("%s needs the copy of @m: %s", async ([line, when]) => {
  const context = await createFeatureContext();
  onTestFinished(() => context.stop());
  const { scopes } = context.node;
  const policy = await scopes.create("m", [{ name: "copies", fields: { count: 1 } }]);
  const command = line.split(" ").map((word) => (word === "LAUNCHER" ? launcher : word));
  expect(needsCopy(context, command, policy)).toBe(when === "always");
  scopes.get(policy.id)!.mayBeInBackup = true;
  expect(needsCopy(context, command, policy)).toBe(when !== "never");
});

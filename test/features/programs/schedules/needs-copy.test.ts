import { expect, onTestFinished, test } from "vitest";
import { needsCopy } from "../../../../src/features/programs/schedules/needs-copy.ts";
import { createFeatureContext } from "../../../support/feature-context.ts";

test.for([
  ["/bin/node /opt/main.js backup --to /mnt", "once backed up"],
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
  expect(needsCopy(context, line.split(" "), policy)).toBe(when === "always");
  scopes.get(policy.id)!.mayBeInBackup = true;
  expect(needsCopy(context, line.split(" "), policy)).toBe(when !== "never");
});

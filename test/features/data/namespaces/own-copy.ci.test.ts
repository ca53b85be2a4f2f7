/** `namespace purge` and `namespace rm` on a real node without peers. */
import { expect, onTestFinished, test } from "vitest";
import { parsePrivateName } from "../../../../src/core/ids.ts";
import { purgeNamespace } from "../../../../src/features/data/namespaces/manage.ts";
import { removeNamespace } from "../../../../src/features/data/namespaces/remove.ts";
import { rulePrefix } from "../../../../src/private-namespaces/policy.ts";
import { createFeatureContext } from "../../../support/feature-context.ts";

const { signal } = new AbortController();

async function withNamespace() {
  const context = await createFeatureContext();
  onTestFinished(() => context.stop());
  const { scopes } = context.node;
  const { id } = await scopes.create("p", []);
  return { context, scopes, id };
}

test("a wrong number of a store does not purge a denied member's copy", async () => {
  const { context, scopes, id } = await withNamespace();
  const denial = { scope: id, name: rulePrefix + scopes.self, fields: { access: "none" } };
  await scopes.policies.write([denial]);
  const purge = (name: string): Promise<void> =>
    purgeNamespace(context, parsePrivateName(name)!, { force: true, signal });
  await expect(purge("@p.old-2")).rejects.toThrow("no such copy");
  expect(scopes.held()).toHaveLength(1);
  await purge("@p.old-1");
  expect(scopes.held()).toHaveLength(0);
});

test("rm returns only when this node's copy is gone", async () => {
  const { context, scopes } = await withNamespace();
  await removeNamespace(context, parsePrivateName("@p")!, { dryRun: false, signal });
  expect(scopes.held()).toHaveLength(0);
});

/** A token opens only the private namespace that it was made for. successor.ci.test.ts has the stories on real daemons. */
import { expect, onTestFinished, test } from "vitest";
import type { Route } from "../../../../src/api/route.ts";
import {
  boundRoutes,
  namespaceIdFor,
} from "../../../../src/features/data/web-apps/token-binding.ts";
import type { TokenInfo, Tokens } from "../../../../src/features/data/web-apps/tokens.ts";
import { removalName } from "../../../../src/private-namespaces/policy.ts";
import { timestampMs } from "../../../../src/state/hybrid-clock.ts";
import { createFeatureContext } from "../../../support/feature-context.ts";

const tokenFor = (namespace: string, createdAt = 0): TokenInfo =>
  ({ name: "app", namespace, createdAt }) as TokenInfo;

async function startNode() {
  const context = await createFeatureContext();
  onTestFinished(() => context.stop());
  const { scopes } = context.node;
  const create = async (): Promise<string> => (await scopes.create("p", [])).id;
  const remove = async (scope: string): Promise<number> => {
    await scopes.policies.write([{ scope, name: removalName, fields: {} }]);
    return timestampMs(scopes.policies.get(scope)!.removal!.position);
  };
  /** Resolves with the namespace that the route is asked for. */
  const request = async (namespace: string, id: string | undefined, ns = namespace) => {
    const tokens = { namespaceIdOf: async () => id } as unknown as Tokens;
    const echo = { handle: ({ params }: { params: { ns: string } }) => params.ns };
    const routes = [echo as unknown as Route];
    const [route] = boundRoutes({ ...context, tokens }, tokenFor(namespace), routes);
    return route!.handle({ params: { ns } } as never);
  };
  return { context, scopes, create, remove, request };
}

test("a token ends when its name stands for another namespace, although its own still exists", async () => {
  const { scopes, create, request } = await startNode();
  const first = await create();
  expect(await request("@p", first)).toBe("@p");
  await scopes.purge(first);
  expect(await request("@p", first), "the route says that it is not joined").toBe("@p");
  await create();
  await expect(request("@p", first)).rejects.toThrow("@p now names another namespace");
  expect(await request("@p", undefined), "it has no id yet").toBe("@p");
});

test("a token ends with the removal of its namespace", async () => {
  const { create, remove, request } = await startNode();
  const id = await create();
  await remove(id);
  await expect(request("@p", id)).rejects.toThrow("@p was removed by falcon");
});

test("only the full id of its own namespace stands for a token's name", async () => {
  const { create, request } = await startNode();
  const id = await create();
  expect(await request("@p", id, `@p.${id}`)).toBe("@p");
  expect(await request("@p", id, "@other")).toBe("@other");
});

test.each(["public", "@p.old-1"])("a token for %s is tied to nothing", async (name) => {
  const { context, create, request } = await startNode();
  await create();
  expect(namespaceIdFor(context, tokenFor(name))).toBeUndefined();
  expect(await request(name, "another id")).toBe(name);
});

test("a token without an id gets that of its namespace, even if that was removed since", async () => {
  const { context, create, remove } = await startNode();
  const id = await create();
  expect(namespaceIdFor(context, tokenFor("@p"))).toBe(id);
  const removedMs = await remove(id);
  expect(namespaceIdFor(context, tokenFor("@p", removedMs - 1))).toBe(id);
  expect(namespaceIdFor(context, tokenFor("@p", removedMs))).toBeUndefined();
  expect(namespaceIdFor(context, tokenFor("@other"))).toBeUndefined();
});

test("a token gets no id while its name is ambiguous, and other errors are passed on", async () => {
  const { context, scopes } = await startNode();
  for (let count = 0; count < 2; count++)
    await scopes.unjoin(await scopes.create("p", [{ name: "copies", fields: { count: 1 } }]));
  expect(namespaceIdFor(context, tokenFor("@p"))).toBeUndefined();
  scopes.hasJoined = () => expect.fail("the store is damaged");
  expect(() => namespaceIdFor(context, tokenFor("@p"))).toThrow("the store is damaged");
});

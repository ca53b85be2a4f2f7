import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { encodeUtf8 } from "../../../../src/core/codec.ts";
import { CoterieError } from "../../../../src/core/errors.ts";
import type { Clock } from "../../../../src/core/ports.ts";
import { feature } from "../../../../src/features/data/council/index.ts";
import { councilLimits } from "../../../../src/features/data/council/limits.ts";
import type { CouncilView } from "../../../../src/features/data/council/routes.ts";
import type { RunningFeature } from "../../../../src/features/framework/feature.ts";
import type { RunningNet } from "../../../../src/net/types.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { multiValueWrite } from "../../../../src/crdt/multi-value.ts";
import { publicKeyOf } from "../../../../src/core/ids.ts";
import { signRemoval } from "../../../../src/trust/statement.ts";
import { root } from "../../../../harness/trust.ts";
import { otherMember } from "../../../support/other-member.ts";
import { createFeatureContext, grantTo } from "../../../support/feature-context.ts";

async function startCouncils(before: readonly string[] = [], net: Partial<RunningNet> = {}) {
  const context = await createFeatureContext({ net });
  const running = new Map<string, RunningFeature>();
  Object.assign(context.daemon, { features: () => running });
  onTestFinished(async () => {
    await running.get("council")?.stop?.();
    context.stop();
  });
  const { node, state } = context;
  const put = async (text: string): Promise<unknown> => {
    const value = { kind: "text", bytes: encodeUtf8(text) } as const;
    return node.write("councils", [multiValueWrite(state, "councils", "main", value)]);
  };
  for (const text of before) await put(text);
  running.set("council", await feature.start(context));
  const call = async (name: string, params: Record<string, string> = {}, value: object = {}) => {
    const route = running.get("council")!.routes!.find((each) => each.name === name)!;
    const { signal } = new AbortController();
    const reply = await route.handle({ params, query: {}, body: { value }, headers: {}, signal });
    return reply.kind === "json" && JSON.parse(reply.text);
  };
  return {
    call,
    context,
    view: async (): Promise<CouncilView[]> => (await call("GET /v1/councils")).councils,
    peer: context.identity.peer,
    put,
    examine: () => running.get("council")?.examine?.(),
    status: () => running.get("council")?.status?.(),
  };
}

test("what an admin writes into their namespace by mistake is no council, and does no harm", async () => {
  const { put, status } = await startCouncils(["hello"]);
  await put("hello again");
  expect(status()).toEqual({ count: 0, problems: [] });
});

test("a voter that is away has its status as a member, not an error of the network", async () => {
  const open = () => Promise.reject(new CoterieError("UNREACHABLE", "connect ENETUNREACH ..."));
  const { context, put, view } = await startCouncils([], {
    bulk: { open, on: () => () => undefined },
  });
  const { admission, members } = context;
  admission.roster.add([grantTo(otherMember)]);
  const voters = { epoch: 1, voters: [{ peer: otherMember, store: "0".repeat(32) }] };
  await put(JSON.stringify({ id: "1".repeat(32), voters }));
  const problems = async () =>
    (await view()).flatMap(({ voters: all }) => all.map(({ problem }) => problem));
  members.setMetadata(otherMember, { name: "bob", version: "", offline: true }, Date.now());
  expect(await problems()).toEqual([expect.stringMatching(/^offline since \d\d:\d\d$/)]);
  members.setMetadata(otherMember, { name: "bob", version: "", offline: false });
  members.setStatus(otherMember, "failed");
  expect(await problems()).toEqual(["failed"]);
});

test("a live voter that is no neighbour is missing only once a dial has failed", async () => {
  const neighbours: string[] = [];
  const { context, examine, put, status } = await startCouncils([], {
    connected: () => neighbours,
  });
  context.admission.roster.add([grantTo(otherMember)]);
  const voters = { epoch: 1, voters: [{ peer: otherMember, store: "0".repeat(32) }] };
  await put(JSON.stringify({ id: "1".repeat(32), voters }));
  context.members.setStatus(otherMember, "alive");
  const missing = { problems: [expect.stringContaining("has no majority")] };
  expect(status()).toMatchObject(missing); // this node is cut off
  neighbours.push("another");
  expect(status()).toMatchObject({ problems: [] });
  expect(await examine()).toMatchObject({ problems: [{ severity: "error" }] });
  expect(status()).toMatchObject(missing);
});

test("a removed voter does not count towards the majority, even if it was last seen alive", async () => {
  const { context, put, status } = await startCouncils([], { connected: () => ["another"] });
  const { admission, members } = context;
  admission.roster.add([grantTo(otherMember)]);
  const voters = { epoch: 1, voters: [{ peer: otherMember, store: "0".repeat(32) }] };
  await put(JSON.stringify({ id: "1".repeat(32), voters }));
  members.setStatus(otherMember, "alive");
  const subject = publicKeyOf(otherMember);
  admission.roster.add([signRemoval(root, { subject, signedAtMs: Date.now() + 1, keeps: [] })]);
  expect(status()).toMatchObject({ problems: [expect.stringContaining("has no majority")] });
});

test("a member that is named twice has one vote", async () => {
  const { call, peer, status } = await startCouncils();
  const voters = ["falcon", peer];
  await call("POST /v1/councils/{council}", { council: "main" }, { voters });
  expect(status()).toEqual({ count: 1, problems: [] });
  await call("PUT /v1/councils/{council}/voters", { council: "main" }, { voters });
  const register = { council: "main", key: "a" };
  await call("PUT /v1/councils/{council}/registers/{key}", register, { value: "1" });
});

test("a collection of deleted registers that is under way when the node stops is the last one", async () => {
  const collections: (() => void)[] = [];
  const after: Clock["after"] = (delayMs, run) => {
    if (delayMs >= councilLimits.collectMs / 2) collections.push(run);
    return systemClock.after(delayMs, run);
  };
  const context = await createFeatureContext({ clock: { ...systemClock, after } });
  onTestFinished(() => context.stop());
  const running = await feature.start(context);
  collections.at(-1)!();
  const { length } = collections;
  await running.stop?.();
  await setImmediate();
  expect(collections).toHaveLength(length);
});

test("names that voters would take for an attack are refused", async () => {
  const { call } = await startCouncils();
  await call("POST /v1/councils/{council}", { council: "main" }, { voters: ["falcon"] });
  const write = (key: string): Promise<unknown> =>
    call("PUT /v1/councils/{council}/registers/{key}", { council: "main", key }, { value: "1" });
  await write("x".repeat(252));
  await expect(write("x".repeat(253))).rejects.toMatchObject({ code: "BAD_KEY" });
  const lease = { council: "main", name: "é".repeat(126) };
  const acquiring = call("PUT /v1/councils/{council}/leases/{name}", lease, {});
  await expect(acquiring).rejects.toMatchObject({ code: "BAD_KEY" });
});

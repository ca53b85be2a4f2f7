/** Where a name leads, on every road, over the life of its providers. */
import { readFileSync, writeFileSync } from "node:fs";
import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { encodeUtf8 } from "../../../../src/core/codec.ts";
import { writeJsonFile } from "../../../../src/features/framework/json-file.ts";
import { serviceProblem } from "../../../../src/features/programs/services/availability.ts";
import { bindingFor, leadsTo } from "../../../../src/features/programs/services/pool.ts";
import { parseServiceRecord } from "../../../../src/features/programs/services/registry.ts";
import type { ServiceExpose } from "../../../../src/features/programs/services/routes.ts";
import type { Services } from "../../../../src/features/programs/services/services.ts";
import {
  forwardStatus,
  listServices,
  serviceStatus,
} from "../../../../src/features/programs/services/status.ts";
import { signRemoval } from "../../../../src/trust/statement.ts";
import { codedError } from "../../../support/coded-error.ts";
import { root } from "../../../../harness/trust.ts";
import { Cluster } from "./cluster.ts";
import { fetchBy, httpProgram } from "./fixture.ts";

/** Nodes 0 and 1 can provide `db`, which answers with their number. Node 2 uses it. */
async function scene() {
  const cluster = await Cluster.start();
  const providers = [await cluster.services(0), await cluster.services(1)];
  const expose = async (index: number, settings: ServiceExpose = {}): Promise<void> => {
    const { address } = await httpProgram((_request, response) => response.end(`${index}`));
    await providers[index]!.expose("db", { tcp: address, http: true, allow: ["all"], ...settings });
  };
  const startUser = () => cluster.services(2, { gateway: "127.0.0.1:0" });
  return { cluster, providers, expose, startUser, user: await startUser() };
}

async function forward(user: Services): Promise<string> {
  return forwardStatus(await user.forward("db", { listen: "0" })).listen;
}

/** Who answers at an address. A new provider starts with a tenth of its share. */
async function answers(address: string, host = "db"): Promise<string[]> {
  const all = new Set<string>();
  for (let n = 0; n < 24; n++) {
    const answer = await fetchBy(address, host).catch(() => undefined);
    all.add(answer?.status === 200 ? answer.body : "none");
  }
  return [...all].toSorted();
}

/** Checks the gateway, the connector behind `service connect`, and the forwards. */
async function expectOnly(user: Services, wanted: "0" | "1" | "none"): Promise<void> {
  const forwards = [...user.forwarders.values()].map((each) => forwardStatus(each).listen);
  for (const address of [user.gateway!.address!, ...forwards])
    expect(await answers(address)).toEqual([wanted]);
  const options = { policy: "round-robin", client: "" } as const;
  for (let n = 0; n < 12; n++) {
    const reached = await user.connector
      .tryProviders({ name: "db" }, options, async ({ peer }) => peer, new AbortController().signal)
      .then(
        ({ result }) => user.context.members.name(result)!.slice(-1),
        () => "none",
      );
    expect(reached).toBe(wanted);
  }
}

test("a second provider gets no connections, also after a restart, until it joins the pool", async () => {
  const { expose, user, startUser } = await scene();
  await expose(0);
  const listen = await forward(user);
  await expose(1);
  await expectOnly(user, "0");
  expect(listServices(user).services).toMatchObject([{ providers: 2, healthy: 1 }]);
  expect(serviceStatus(user, "db").providers.map(({ separate }) => separate)).toEqual([
    undefined,
    true,
  ]);
  expect(await answers(user.gateway!.address!, "db.node-1")).toEqual(["1"]);
  await user.stop();
  const again = await startUser();
  await expectOnly(again, "0");
  await expose(1, { pool: true });
  expect(await answers(listen)).toEqual(["0", "1"]);
  await expose(1);
  await expectOnly(again, "0");
});

test("the gateway stays with the provider that it has used, without a forward", async () => {
  const { expose, user, startUser } = await scene();
  await expose(0);
  await expectOnly(user, "0");
  await expose(1);
  await user.stop();
  await expectOnly(await startUser(), "0");
});

test("a forward that is made before any provider takes the first, without a connection", async () => {
  const { expose, user } = await scene();
  await forward(user);
  await expose(1);
  await expose(0);
  await expectOnly(user, "1");
});

type Scene = Awaited<ReturnType<typeof scene>>;

function setOffline({ cluster, user }: Scene): void {
  vi.spyOn(user.context.members, "status").mockImplementation((peer) =>
    peer === cluster.peer(1) ? "offline" : "alive",
  );
}

test.each<[string, (made: Scene) => unknown, RegExp]>([
  ["is offline", setOffline, /node-1 is offline/],
  ["withdraws it", ({ providers }) => providers[1]!.withdraw("db", 0), /service accept db$/],
  [
    "is removed",
    ({ cluster, user }) => {
      const terms = { subject: cluster.nodes[1]!.identity.publicKey, signedAtMs: Date.now() };
      user.context.admission.roster.add([signRemoval(root, { ...terms, keeps: [] })]);
    },
    /service accept db$/,
  ],
])("a second provider does not take over when the first %s", async (_what, change, reason) => {
  const made = await scene();
  const { expose, user } = made;
  await expose(1);
  await forward(user);
  await expose(0);
  await change(made);
  await expectOnly(user, "none");
  const { message, fix } = serviceProblem(user, { name: "db" })!;
  expect(`${message} ${fix}`).toMatch(reason);
  expect(listServices(user).services).toMatchObject([{ healthy: 0 }]);
});

test.each<[string, (made: Scene) => Promise<unknown>]>([
  ["the user accepts it", ({ user }) => user.accept("db")],
  ["the new provider joins the pool", ({ expose }) => expose(1, { pool: true })],
  ["it is made anew", ({ user }) => user.unforward("db").then(() => forward(user))],
])("a forward follows a service that has moved only once %s", async (_what, step) => {
  const made = await scene();
  const { expose, providers, user } = made;
  await expose(0);
  const listen = await forward(user);
  await providers[0]!.withdraw("db", 0);
  await expose(1);
  await expectOnly(user, "none");
  await codedError(() => user.forward("db", { listen }), "CONFLICT");
  await step(made);
  await expectOnly(user, "1");
});

test("a name that nobody provides or forwards is free for another member", async () => {
  const { expose, providers, user } = await scene();
  await expose(0);
  await expectOnly(user, "0");
  await providers[0]!.withdraw("db", 0);
  await expose(1);
  await expectOnly(user, "1");
});

test.each<[string, (made: Scene) => Promise<unknown>]>([
  ["neither is in the pool", ({ expose }) => expose(0).then(() => expose(1))],
  ["only the first is", ({ expose }) => expose(0, { pool: true }).then(() => expose(1))],
  [
    "the first founds a pool afterwards",
    async ({ expose }) => {
      await expose(0);
      await expose(1);
      await expose(0, { pool: true });
    },
  ],
  [
    "one is offline",
    async (made) => {
      await made.expose(0);
      await made.expose(1);
      setOffline(made);
    },
  ],
  [
    "they exposed it without knowing of each other",
    async ({ expose, providers }) => {
      await expose(0);
      vi.spyOn(providers[1]!.registry, "claims").mockReturnValue([]);
      await expose(1, { pool: true });
    },
  ],
])("a name with two providers is refused at its first use if %s", async (_what, prepare) => {
  const made = await scene();
  const { user } = made;
  await prepare(made);
  await expectOnly(user, "none");
  expect(await fetchBy(user.gateway!.address!, "db")).toMatchObject({
    status: 409,
    body: expect.stringContaining("node-0, node-1"),
  });
  await codedError(() => forward(user), "CONFLICT");
  await codedError(() => user.accept("db"), "CONFLICT");
  expect(user.forwarders.size).toBe(0);
});

test.each<[string, ServiceExpose, ServiceExpose]>([
  ["the second says so", {}, { pool: true }],
  ["both say so", { pool: true }, { pool: true }],
  ["the second has a weight", {}, { weight: 1 }],
])("two providers are a pool if %s, also after their restart", async (_what, first, second) => {
  const { cluster, providers, expose, user } = await scene();
  await expose(0, first);
  await expose(1, second);
  for (const [index, provider] of providers.entries()) {
    await provider.stop();
    const again = await cluster.services(index);
    await again.expose("other", { tcp: "1" }); // publishes all its records
  }
  expect(await answers(await forward(user))).toEqual(["0", "1"]);
});

test("a user can declare the providers of an ambiguous name a pool, but a new policy adds none", async () => {
  const { expose, user } = await scene();
  await expose(0);
  const listen = await forward(user);
  await expose(1);
  await user.forward("db", { listen, policy: "round-robin" });
  await expectOnly(user, "0");
  await user.accept("db", true);
  expect(await answers(listen)).toEqual(["0", "1"]);

  const other = await scene();
  await other.expose(0);
  await other.expose(1);
  const pooled = await other.user.forward("db", { listen: "0", policy: "round-robin" });
  expect(await answers(forwardStatus(pooled).listen)).toEqual(["0", "1"]);
});

test.each([
  [
    [0, 1],
    ["0", "1"],
  ],
  [[0], ["0"]],
])("a forward stored by 0.8.0 keeps its providers %j, and gains none", async (before, wanted) => {
  const { cluster, expose, user, startUser } = await scene();
  const listen = await forward(user);
  await user.stop();
  for (const index of before) await expose(index);
  const path = cluster.nodes[2]!.paths.services;
  const { bindings: _bindings, ...old } = JSON.parse(readFileSync(path, "utf8"));
  await writeJsonFile(path, old);
  await (await startUser()).stop();
  await expose(1);
  await startUser();
  expect(await answers(listen)).toEqual(wanted);
});

test("a weight in a record or a file of 0.8.0 stands for the pool, unless it is the default", async () => {
  const poolOf = (weight: number) =>
    parseServiceRecord(encodeUtf8(JSON.stringify({ http: false, weight, up: true })))?.pool;
  expect([poolOf(1), poolOf(2)]).toEqual([undefined, []]);
  const cluster = await Cluster.start();
  const exposures = [1, 2].map((weight) => ({ name: `w${weight}`, tcp: "127.0.0.1:1", weight }));
  const file = JSON.stringify({ version: 1, exposures, forwards: [] });
  writeFileSync(cluster.nodes[0]!.paths.services, file, { mode: 0o600 });
  const services = await cluster.services(0);
  expect([...services.exposed.values()].map(({ pool }) => pool)).toEqual([false, true]);
  await codedError(() => services.expose("w", { tcp: "1", weight: 2, pool: false }), "BAD_REQUEST");
});

test("a name never leads to a provider outside the pool beside others that have not joined it", async () => {
  const peers = ["a", "b", "c", "d"];
  const pools = fc.array(fc.option(fc.subarray(peers), { nil: undefined }), { maxLength: 4 });
  await fc.assert(
    fc.property(pools, (all) => {
      const claims = all.map((pool, at) => ({ peer: peers[at]!, pool }));
      const binding = bindingFor(claims);
      const isUnjoined = claims.some(
        ({ peer, pool }) => !pool && !claims.some((other) => other.pool?.includes(peer)),
      );
      expect(binding === undefined).toBe(claims.length > 1 && isUnjoined);
      if (binding === undefined) return;
      expect(claims.every((claim) => leadsTo(binding, claim))).toBe(true);
      expect(leadsTo(binding, { peer: "newcomer" })).toBe(false);
    }),
  );
});

import { readFileSync, writeFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { forwardStatus, serviceStatus } from "../../../../src/features/programs/services/status.ts";
import { codedError } from "../../../support/coded-error.ts";
import { Cluster } from "./cluster.ts";
import { fetchBy, httpProgram } from "./fixture.ts";

/** Nodes 0 and 1 provide `web`, which answers with their number. */
async function twoProviders() {
  const cluster = await Cluster.start();
  const providers = [await cluster.services(0), await cluster.services(1)];
  for (const [index, provider] of providers.entries()) {
    const { address } = await httpProgram((_request, response) => response.end(`${index}`));
    await provider.expose("web", { tcp: address, http: true, allow: ["all"], pool: true });
  }
  return { cluster, providers, user: await cluster.services(2, { gateway: "127.0.0.1:0" }) };
}

async function answers(address: string, host = "web") {
  const all = await Promise.all(Array.from({ length: 6 }, () => fetchBy(address, host)));
  return [...new Set(all.map(({ body }) => body))];
}

test("a forward to one member stays with its peer id, and never fails over", async () => {
  const { cluster, providers, user } = await twoProviders();
  const { listen } = forwardStatus(await user.forward("web@node-1", { listen: "0" }));
  expect(await answers(listen)).toEqual(["1"]);
  await codedError(() => user.forward("web", { listen }), "CONFLICT");
  await user.stop();
  vi.spyOn(user.context.members, "name").mockImplementation((peer) =>
    peer === cluster.peer(0) ? "node-1" : "other",
  );
  const again = await cluster.services(2);
  expect(await answers(listen)).toEqual(["1"]);
  cluster.crash(1);
  await expect(fetchBy(listen, "web")).rejects.toThrow(/ECONNRESET|hang up|EPIPE/);
  await providers[1]!.withdraw("web", 0);
  await expect(fetchBy(listen, "web")).rejects.toThrow(/ECONNRESET|hang up|EPIPE/);
  await codedError(() => again.unforward(`web@${cluster.peer(0)}`), "NOT_FOUND");
  await again.unforward(`web@${cluster.peer(1)}`);
});

test("the gateway has a host for each provider; a name that two members have is refused, even if one is offline", async () => {
  const { cluster, user } = await twoProviders();
  const [gateway, { members }] = [user.gateway!.address!, user.context];
  expect(await answers(gateway, "web.node-0")).toEqual(["0"]);
  expect(serviceStatus(user, "web@NODE-1").providers).toMatchObject([{ name: "node-1" }]);
  vi.spyOn(members, "name").mockImplementation((peer) => (peer === cluster.peer(2) ? "me" : "nas"));
  vi.spyOn(members, "status").mockImplementation((peer) =>
    peer === cluster.peer(0) ? "offline" : "alive",
  );
  expect(await fetchBy(gateway, "web.nas")).toMatchObject({ status: 400 });
  await codedError(() => user.forward("web@nas", { listen: "0" }), "CONFLICT");
  expect(await answers(gateway, `web.${cluster.peer(1)}`)).toEqual(["1"]);
});

test("services.json keeps remote services and served shares", async () => {
  const cluster = await Cluster.start();
  const path = cluster.nodes[0]!.paths.services;
  const stored = {
    version: 2,
    exposures: [
      {
        name: "printer",
        tcp: "printer.invalid:631",
        remote: true,
        http: false,
        allow: [],
        weight: 1,
      },
    ],
    forwards: [],
    shares: ["photos"],
  };
  writeFileSync(path, JSON.stringify(stored), { mode: 0o600 });
  const services = await cluster.services(0);
  await codedError(() => services.expose("printer", { tcp: "printer.invalid:631" }), "BAD_REQUEST");
  await services.expose("printer", { tcp: "printer.invalid:631", remote: true });
  expect(JSON.parse(readFileSync(path, "utf8"))).toEqual(stored);
  await services.withdraw("printer");
  await services.unserveShare("photos");
  expect(JSON.parse(readFileSync(path, "utf8"))).toEqual({
    version: 2,
    exposures: [],
    forwards: [],
  });
});

/** Whether a service counts as healthy for this node. availability.ci.test.ts has the commands. */
import { once } from "node:events";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { listServices, serviceStatus } from "../../../../src/features/programs/services/status.ts";
import { listeningSockets } from "../../../../src/host/platform/network/listening-sockets.ts";
import { isLinux } from "../../../../src/host/platform/os.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { needsLinux } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { Cluster } from "./cluster.ts";
import { echo, tcpProgram } from "./fixture.ts";

async function scene() {
  const cluster = await Cluster.start();
  const [provider, user] = [await cluster.services(0), await cluster.services(1)];
  const program = await tcpProgram(echo);
  const expose = (allow: string[]) => provider.expose("db", { tcp: program.address, allow });
  const look = async (connect = false) => {
    await user.inquire([{ name: "db" }], connect);
    const { problem, providers } = serviceStatus(user, "db");
    const { healthy } = listServices(user).services[0]!;
    return { healthy, obstacle: providers[0]?.obstacle, message: problem?.message };
  };
  return { cluster, provider, user, program, expose, look };
}

test("a service is healthy only while it allows this member, and its program notices no question", async () => {
  const { expose, look, program, provider } = await scene();
  await expose(["node-2"]);
  expect(await look()).toEqual({
    healthy: 0,
    obstacle: "forbidden",
    message: "service db cannot be used: node-0 does not allow this member to use it",
  });
  await expose(["node-1"]);
  expect(await look()).toEqual({ healthy: 1 });
  expect(program.seen.connections).toBe(0);
  expect(serviceStatus(provider, "db").exposed).toMatchObject({ tunnels: 0, refused: 0 });
});

test("a host that only serves others judges its service by the program, until it forwards to it", async () => {
  const { expose, program, provider } = await scene();
  const look = async () => {
    await provider.inquire([{ name: "db" }], !isLinux);
    const { problem, providers } = serviceStatus(provider, "db");
    const { healthy } = listServices(provider).services[0]!;
    return { healthy, obstacle: providers[0]?.obstacle, message: problem?.message };
  };
  await expose(["node-1"]);
  expect(await look()).toEqual({ healthy: 1 });
  // `service status --check` still asks whether this node can use it.
  expect(serviceStatus(provider, "db", true).problem?.message).toContain("does not allow");
  program.stop();
  expect(await look()).toMatchObject({ healthy: 0, obstacle: "unhealthy" });
  await provider.forward("db", { listen: "127.0.0.1:0" });
  expect(await look()).toMatchObject({ healthy: 0, obstacle: "forbidden" });
});

test("a program without a health check is down while it does not listen", async () => {
  const { expose, look, program, provider } = await scene();
  await expose(["all"]);
  program.stop();
  expect(await look(!isLinux)).toMatchObject({ healthy: 0, obstacle: "unhealthy" });
  expect(provider.provider.down).toMatchObject([{ name: "db" }]);
  const again = createServer(echo).listen(Number(program.address.split(":")[1]), "127.0.0.1");
  onTestFinished(() => void again.close());
  await once(again, "listening");
  expect(await look()).toEqual({ healthy: 1 });
  expect(provider.provider.down).toEqual([]);
});

test("a provider that is listed as alive is not healthy if it cannot be reached", async () => {
  const { cluster, expose, look } = await scene();
  await expose(["all"]);
  cluster.crash(0);
  expect(await look()).toMatchObject({ healthy: 0, obstacle: "unreachable" });
});

test("a forward learns of a refusal without a connection, and one provider that works is enough", async () => {
  const { cluster, expose, user, program } = await scene();
  await expose([]);
  await user.forward("db", { listen: "0" });
  await until("it is noticed", () => serviceStatus(user, "db").problem !== undefined);
  await (
    await cluster.services(2)
  ).expose("db", { tcp: program.address, allow: ["all"], pool: true });
  expect(serviceStatus(user, "db").problem).toBeUndefined();
});

test("the system's tables tell at which addresses a program listens", async (context) => {
  needsLinux(context);
  const path = join(temporaryFolder(), "s");
  const servers = [createServer().listen(0, "127.0.0.1"), createServer().listen(0, "127.0.0.2")];
  servers.push(createServer().listen(path));
  onTestFinished(() => servers.forEach((server) => server.close()));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const [port, other] = servers.map((server) => (server.address() as { port: number }).port);
  const listens = (await listeningSockets())!;
  const hosts = ["127.0.0.1", "localhost", "::1"];
  expect(hosts.map((host) => listens({ host, port: port! }))).toEqual([true, true, false]);
  expect(listens({ host: "127.0.0.1", port: other! })).toBe(false);
  expect([listens({ path }), listens({ path: `${path}2` })]).toEqual([true, false]);
});

import { createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { endpointText } from "../../../../src/api/local-port.ts";
import {
  LanPort,
  type LanPortDeps,
} from "../../../../src/features/programs/services/lan/lan-port.ts";
import { silentLog } from "../../../support/silent-log.ts";
import { dial } from "./fixture.ts";

test("a laptop that wakes on another network serves nobody, even before its next timer", async () => {
  const home = { machine: "laptop", subnet: "127.0.0.0/8", link: "home" };
  let here = home;
  const deps = {
    clock: { monotonicMs: () => 0, after: () => () => undefined },
    log: silentLog,
    metrics: { count: () => undefined },
    lans: { machine: "laptop", recentlyAt: async () => here },
  } as unknown as LanPortDeps;
  const server = createServer();
  const port = new LanPort(server, { host: "127.0.0.1", port: 0 }, home, deps);
  server.on("connection", (socket) => {
    void port.admits(socket).then((isAdmitted) => isAdmitted && socket.end("notes"));
  });
  onTestFinished(() => void port.close());
  await port.listen();
  const answer = async (): Promise<string> => {
    const client = await dial(endpointText(port.endpoint));
    await expect.poll(() => client.over).toBe(true);
    return client.received;
  };
  expect(await answer()).toBe("notes");
  here = { ...home, link: "café" };
  expect(await answer()).toBe("");
  expect(port.problem).toContain("another network");
});

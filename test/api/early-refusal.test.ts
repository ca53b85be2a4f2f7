/** A client that is refused while it still sends its request learns why. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { collect, startFixture } from "../support/api-server.ts";
import { connections, upload } from "../support/upload.ts";
import { endpointOf } from "../../src/host/platform/network/control-pipe.ts";
import { slowTest } from "../../harness/suite.ts";

slowTest.each(connections)(
  "all routes with a body, on a connection that is %s",
  async (_what, of) => {
    const { routes, socketPath, close } = await startFixture();
    onTestFinished(close);
    const agent = of();
    const cases = routes.flatMap(({ method, path, body }) => {
      if (body === undefined) return [];
      const types = ["image/png", ...(body.as === "stream" ? body.types : [])];
      return types.map((type) => ({ method, path: path.replaceAll(/\{\w+\}/g, "x"), type }));
    });
    expect(cases.length).toBeGreaterThan(20);
    const sockets = new Set();
    for (let round = 0; round < 50; round++) {
      const { method, path, type } = cases[round % cases.length]!;
      const headers = { host: "localhost", "content-type": type };
      const { text, socket } = await upload({
        socketPath: endpointOf(socketPath),
        agent,
        method,
        path,
        headers,
      });
      expect(text, `${method} ${path} ${type}`).toMatch(/"code":"[A-Z_]+"/);
      sockets.add(socket);
    }
    expect(sockets.size).toBe(agent === false ? 50 : 1);
  },
);

test("the client reports why a file is refused that it still sends", async () => {
  const { client, close } = await startFixture();
  onTestFinished(close);
  const type = "application/vnd.ipld.car";
  const file = async function* () {
    for (let n = 0; n < 48; n++) {
      yield Buffer.alloc(10_000, "x");
      await nextTurn();
    }
  };
  for (let round = 0; round < 50; round++) {
    const items = client.stream("PUT /v1/blocks", { type, body: file() });
    await expect(collect(items)).rejects.toMatchObject({ code: "BAD_FORMAT" });
  }
});

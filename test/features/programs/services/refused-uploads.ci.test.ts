import { expect, test } from "vitest";
import { servicesSummary } from "../../../../src/features/programs/services/status.ts";
import { connections, upload } from "../../../support/upload.ts";
import { Cluster } from "./cluster.ts";
import { web } from "./web.ts";

test.each(connections)("the gateway's refusal of an upload arrives: %s", async (_what, of) => {
  const cluster = await Cluster.start();
  const { gateway } = servicesSummary(await cluster.services(0, { gateway: "127.0.0.1:0" }));
  const port = gateway?.split(":")[1] ?? "";
  const [agent, headers] = [of(), { host: `nobody.localhost:${port}` }];
  for (let round = 0; round < 10; round++) {
    const { text } = await upload({ port, agent, method: "POST", headers });
    expect(text).toContain("NO_PROVIDER");
  }
});

test.each(connections)("a program's refusal arrives although it resets: %s", async (_what, of) => {
  const { port, host } = await web(({ socket }, response) => {
    response.writeHead(413).end("too large", () => socket.resetAndDestroy());
  });
  const agent = of();
  for (let round = 0; round < 5; round++) {
    const { text } = await upload({ port, agent, method: "POST", headers: { host } });
    expect(text).toBe("too large");
  }
});

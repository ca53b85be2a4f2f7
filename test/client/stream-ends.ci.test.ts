/** The library's three kinds of nodes, each of which drops more streams than a daemon can have open. */
import { expect, onTestFinished, test } from "vitest";
import { apiLimits } from "../../src/api/limits.ts";
import { connect as connectPage } from "../../src/browser.ts";
import { connect, openNode } from "../../src/index.ts";
import { freePort } from "../support/free-port.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { waysToLeave } from "./stream-ends.ts";

test("visitors who leave quiet streams do not use up those of the daemon", async () => {
  const dataDir = temporaryFolder();
  const settings = {
    "network.listen": "/ip4/127.0.0.1/tcp/0",
    "network.mdns": false,
    "web.listen": `127.0.0.1:${await freePort()}`,
  };
  const embedded = await openNode({ dataDir, settings });
  onTestFinished(() => embedded.stop());
  const page = { name: "page", json: { namespace: "app" } };
  const { url, token } = await embedded.client.request("POST /v1/tokens/{name}", page);
  await embedded.appendToLog("app", "quiet", 1);
  const leave = waysToLeave["a destroyed Readable"]!;
  for (const node of [embedded, await connect({ dataDir }), connectPage({ url: url!, token })]) {
    for (let visitor = 0; visitor <= apiLimits.streamsMax; visitor++)
      await leave(node.followLog("app", "quiet"), async () => undefined);
    await using events = node.followLog("app", "quiet");
    expect((await events.next()).value).toMatchObject({ value: 1, cursor: expect.any(String) });
  }
}, 120_000);

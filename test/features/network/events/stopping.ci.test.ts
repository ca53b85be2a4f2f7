/** `publish` can resolve before its bundle leaves, so whatever ends a publisher in good order must send that bundle. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { joining } from "../../../../harness/daemon-pair.ts";
import { eventLimits } from "../../../../src/features/network/events/limits.ts";
import { connect, openNode } from "../../../../src/index.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";

test("the events of the command line, of a closed connection and of a disposed node all arrive", async () => {
  const { daemons, folder } = await namedDaemons(["bob"]);
  const limits = { ...eventLimits };
  onTestFinished(() => void Object.assign(eventLimits, limits));
  const [, ticket] = (await joining(daemons.get("bob")!)) as [string, string];
  const settings = {
    "network.listen": "/ip4/127.0.0.1/tcp/0",
    "network.mdns": false,
    "network.portMapping": false,
  };
  const dataDir = join(folder, "ann");
  await using bob = await connect(join(folder, "bob"));
  await using events = bob.subscribe("t");
  await events.next();
  {
    await using ann = await openNode({ dataDir, ticket, settings });
    await expect.poll(() => ann.publish("other", ""), soon).toEqual({ peers: 1 });
    // After one more message, only the stop can send a bundle. This one is too large to share a message.
    Object.assign(eventLimits, { lingerMs: 3_600_000, streamLingerMs: 3_600_000 });
    await ann.publish("other", "x".repeat(eventLimits.dataBytesMax));
    const { out } = await runPiped(["--json", "event", "publish", "t", "command"], dataDir);
    expect(JSON.parse(out)).toEqual({ peers: 1 });
    {
      await using program = await connect(dataDir);
      await program.publish("t", "connection");
    }
    await ann.publish("t", "node");
  }
  for (const value of ["command", "connection", "node"])
    expect((await events.next()).value).toMatchObject({ kind: "message", value });
});

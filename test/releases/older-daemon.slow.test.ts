/** The new command line and library meet a daemon that has not been restarted. */
import { expect, test } from "vitest";
import { explainOlderDaemon } from "../../src/cli/older-daemon.ts";
import { oldestRelease } from "../../src/core/versions.ts";
import { connect } from "../../src/index.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { namedDaemons } from "../support/named-daemons.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";

test("what the last release lacks is refused with the advice to restart", async () => {
  const dataDir = temporaryFolder();
  const { client } = await daemonOfTest({ build: buildRelease(lastRelease), dataDir });
  const explained = (route: string, input = {}): Promise<unknown> =>
    client
      .request(route as "GET /v1/status", input)
      .catch((error: unknown) => explainOlderDaemon(error, client));
  const refusal = (what: string) => ({
    message: expect.stringContaining(
      `the running daemon (${oldestRelease}) is too old for ${what}`,
    ),
    hint: "to upgrade it, run: coterie restart",
  });
  expect(await explained("GET /v1/later")).toMatchObject(refusal("this command"));
  expect(await explained("GET /v1/kv/default", { query: { later: true } })).toMatchObject(
    refusal("one of these options"),
  );
  expect((await coterie(["kv", "get", "missing"], { dataDir })).err).not.toContain("upgrade");
});

test("the library's messages, members and leases work with the last release", async () => {
  const dataDir = temporaryFolder();
  await daemonOfTest({ build: buildRelease(lastRelease), dataDir, words: ["--name", "ann"] });
  await coterie("council create main --voters ann".split(" "), { dataDir });
  const node = await connect(dataDir);
  const byAnn = { value: { a: 1 }, authorName: "ann" };
  for await (const event of node.subscribe("news")) {
    if (event.kind === "ready") await node.publish("news", { a: 1 });
    else {
      expect(event).toMatchObject(byAnn);
      break;
    }
  }
  await node.appendToLog("app", "log", { a: 1 });
  const [items, members] = [node.followLog("app", "log"), node.followMembers()];
  expect((await items.next()).value).toMatchObject(byAnn);
  expect((await members.next()).value).toMatchObject({ member: { name: "ann" } });
  expect((await members.next()).value).toEqual({ kind: "ready" });
  await Promise.all([items.return(), members.return()]);
  expect(await node.members({ status: "alive" })).toMatchObject([{ name: "ann", self: true }]);
  const fence = () => node.withLease("job", (lease) => lease.fence, { wait: false });
  expect(await fence()).toBeLessThan(await fence());
});

test("the last release's lookups are shown with hops and distances", async () => {
  const builds = { ann: buildRelease(lastRelease) };
  const { run, untilPrints } = await namedDaemons(["ann", "owl", "heron"], builds);
  await untilPrints("ann", "peers --dht", /^\d+\towl\t.*\t\d+$/m);
  expect(await run("ann", "peers --find owl")).toMatch(/^hop 1: asked heron \(distance \d+, /m);
});

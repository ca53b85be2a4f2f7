import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { apiLimits } from "../../src/api/limits.ts";
import { endpointOf } from "../../src/host/platform/network/control-pipe.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";

test("watchers at the limit do not lock a backup out, and status and doctor report them", async () => {
  const { daemons, folder, output, run } = await namedDaemons(["ann"]);
  const socketPath = endpointOf(daemons.get("ann")!.info.socketPath);
  const watch = (): Promise<IncomingMessage> =>
    new Promise((resolve, reject) => {
      get({ socketPath, path: "/v1/watch/default", agent: false }, resolve).on("error", reject);
    });
  const watchers = await Promise.all(Array.from({ length: apiLimits.streamsMax }, watch));
  onTestFinished(() => watchers.forEach((watcher) => watcher.destroy()));
  expect((await watch()).resume().statusCode).not.toBe(200);
  await run("ann", "backup", join(folder, "backup"));
  const warning = "256 streams of the API are open";
  for (const command of ["status", "doctor"]) expect(await output("ann", command)).toMatch(warning);
  watchers[0]!.destroy();
  await expect.poll(() => output("ann", "status"), soon).not.toMatch(warning);
});

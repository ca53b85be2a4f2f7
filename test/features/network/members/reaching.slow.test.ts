/** What `peers --find` and `ping --address` say about a member that is not where it was. */
import { expect, test } from "vitest";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { freePort } from "../../../support/free-port.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";
import { needsLinux } from "../../../support/skipping.ts";

test("a lookup does not take an open connection for an answer", async (context) => {
  needsLinux(context);
  const { daemons, output, run } = await namedDaemons(["ann", "owl"], { ann: testedBuild() });
  expect(await run("ann", "peers --find owl")).toBe("already connected to owl\n");
  daemons.get("owl")!.signal("SIGSTOP");
  expect(await output("ann", "peers --find owl")).toMatch(/owl is known at .*, but unreachable/);
});

test("a ping names the member that has taken over the address", async () => {
  const { output, run, start, stop } = await namedDaemons(["ann", "owl", "heron"], {
    ann: testedBuild(),
  });
  const address = `/ip4/127.0.0.1/tcp/${await freePort()}`;
  const ping = `ping owl -c 1 --address ${address}`;
  await stop("owl");
  expect(await output("ann", ping)).toContain(`no answer: ${address}: `);
  await start("owl", ["--listen", address]);
  await run("ann", ping);
  await Promise.all([stop("owl"), stop("heron")]);
  await start("heron", ["--listen", address]);
  const printed = await output("ann", ping);
  expect(printed).toContain(`heron answers at ${address}, not owl`);
  expect(printed).toContain(`tried ${address}: heron answers there instead`);
});

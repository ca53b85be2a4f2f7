import { join } from "node:path";
import { expect, test } from "vitest";
import { ask } from "../../../support/api-server.ts";
import { connected } from "../../../../harness/daemon-pair.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";
import { fromSource } from "../../../../harness/daemon-process.ts";

test("only writers get the history of a namespace since their access, and only readers learn of its versions", async () => {
  const { daemons, start, stop, run, untilPrints } = await namedDaemons(["ann", "eve"], {
    eve: fromSource,
  });
  await stop("eve");
  await run("eve", "config set plugins", join(import.meta.dirname, "history-plugin.ts"));
  await start("eve");
  await connected(daemons.get("ann")!, daemons.get("eve")!);
  await run("ann", "namespace create @pay --copies 2");
  for (const value of ["secret", "later"]) await run("ann", `kv put -n @pay k ${value}`);
  await untilPrints("eve", "namespace ls", "@pay");
  const answers = async (): Promise<unknown> =>
    JSON.parse(
      (await ask(daemons.get("eve")!.info.socketPath, "POST", "/v1/history-questions")).text,
    );

  const nothing = { answer: "denial", hasSecret: false, versions: "refused" };
  expect(await answers()).toEqual(nothing);
  await run("ann", "namespace allow @pay eve --read");
  expect(await answers()).toEqual({ ...nothing, versions: ["k"] });
  await run("ann", "namespace allow @pay eve --write");
  expect(await answers()).toEqual({ answer: "history", hasSecret: false, versions: ["k"] });
  for (const value of ["secret", "latest"]) await run("ann", `kv put -n @pay k ${value}`);
  expect(await answers()).toEqual({ answer: "history", hasSecret: true, versions: ["k"] });
  await run("ann", "namespace deny @pay eve");
  expect(await answers()).toEqual(nothing);
});

/** Services between this version and the last release. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { fetchBy, httpProgram } from "../features/programs/services/fixture.ts";
import { runPiped } from "../../harness/cli-terminal.ts";
import { root } from "../../harness/daemon-process.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";

const old = buildRelease(lastRelease);

test("a forward keeps the providers that it had on the last release, and sees that one refuses it", async () => {
  const builds = { nas: old, desk: old, pi: old };
  const { folder, run, output, untilPrints, start, stop } = await namedDaemons(
    ["nas", "desk", "pi"],
    builds,
  );
  const expose = async (name: string, flags: string): Promise<void> => {
    const { address } = await httpProgram((_request, response) => response.end(name));
    await run(name, `service expose db --tcp ${address} ${flags}`);
  };
  const restart = async (build: string): Promise<void> => {
    await stop("desk");
    builds.desk = build;
    await start("desk");
    await untilPrints("desk", "service status db", /nas\thealthy/);
  };
  const check = async () =>
    (await runPiped(["service", "status", "db", "--check"], join(folder, "desk"))).code;
  await expose("nas", "--allow all");
  await untilPrints("desk", "service ls", /^db\t1\t1/);
  const [listen = ""] = (await output("desk", "service forward db --listen 0")).split(" ");
  const answers = async (): Promise<string[]> => {
    const all = await Promise.all(Array.from({ length: 24 }, () => fetchBy(listen, "db")));
    return [...new Set(all.map(({ body }) => body))].toSorted();
  };

  await restart(root);
  await expose("pi", "--allow all");
  await untilPrints("desk", "service status db", /pi\tseparate/);
  expect(await answers()).toEqual(["nas"]);
  await expose("nas", "--allow pi");
  expect(await check()).toBe(1);
  expect(await output("desk", "service status db")).toMatch(/nas\trefused/);
  await expose("nas", "--allow all");
  await untilPrints("desk", "service status db", /nas\thealthy/);
  expect(await check()).toBe(0);
  await expose("pi", "--allow all --pool");
  await expect.poll(answers, soon).toEqual(["nas", "pi"]);

  await restart(old);
  await expect.poll(answers, soon).toEqual(["nas", "pi"]);
}, 180_000);

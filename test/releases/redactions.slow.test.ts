/** The last release neither redacts a record nor knows of redactions. */
import fs from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { root } from "../../harness/daemon-process.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";

test(
  "a salary that was unset is hidden from a later reader, and gone once its author has upgraded",
  { timeout: 300_000 },
  async () => {
    const old = buildRelease(lastRelease);
    const builds = { ann: old, bob: old };
    const { folder, daemons, attempt, run, start, stop, untilPrints } = await namedDaemons(
      ["ann", "bob"],
      builds,
    );
    const joinHr = (name: string): Promise<void> =>
      expect.poll(() => attempt(name, "namespace join @hr"), soon).toMatchObject({ code: 0 });
    const hasSalary = async (name: string): Promise<boolean> => {
      const path = join(folder, `${name}.backup`);
      fs.rmSync(path, { force: true });
      await run(name, "backup", path);
      return fs.readFileSync(path).includes("SECRET-salary");
    };
    const restartAnn = async (build: string): Promise<void> => {
      await stop("ann");
      builds.ann = build;
      await start("ann");
    };
    await run("ann", "namespace create @hr --write bob");
    await joinHr("bob");
    await run("ann", "record set -n @hr eve salary=SECRET-salary title=clerk");
    await untilPrints("bob", "record get -n @hr eve", "SECRET-salary");
    await run("bob", "record unset -n @hr eve salary");
    await untilPrints("ann", "record history -n @hr eve", "SECRET-salary");

    await start("cat", ["--name", "cat", "--join", (await run("ann", "invite")).trim()]);
    await untilPrints("ann", "members", "cat");
    await run("ann", "namespace allow @hr --read cat");
    await joinHr("cat");
    expect(await run("cat", "explain -n @hr eve")).toContain("title=clerk");
    expect(await run("cat", "explain -n @hr eve")).not.toContain("salary");
    expect((await attempt("cat", "record history -n @hr eve")).out).toBe("");
    expect(await hasSalary("cat")).toBe(true);

    await restartAnn(root);
    for (const name of ["ann", "bob", "cat"])
      await expect.poll(() => hasSalary(name), { ...soon, interval: 1_000 }).toBe(false);

    await restartAnn(old);
    await run("ann", "record set -n @hr eve title=boss");
    await untilPrints("bob", "record get -n @hr eve", "boss");
    await daemons.get("bob")!.client.request("POST /v1/erasures/{ns}/undo", {
      ns: "@hr",
      query: { type: "record", key: "eve", since: 0 },
    });
    await untilPrints("cat", "record get -n @hr eve", "SECRET-salary");
    for (const { client } of daemons.values())
      expect(JSON.stringify(await client.request("GET /v1/status"))).not.toMatch(
        /forked|ROLL|FORK/,
      );
  },
);

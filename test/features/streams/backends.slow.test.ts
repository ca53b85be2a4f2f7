import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { plainEnvironment, root } from "../../../harness/daemon-process.ts";
import { namedDaemons, soon } from "../../support/named-daemons.ts";
import { needsUnix } from "../../support/skipping.ts";

test("a load balancer's list stays right through a crash, a removal, a changed tag and restarts", async () => {
  needsUnix("sh");
  const { folder, daemons, start, stop, run } = await namedDaemons(["lb", "a", "b", "c"]);
  const path = join(folder, "backends.txt");
  const loop = `while :; do "$0" "$1/bin/coterie.js" members --watch --json --tag role=web | "$0" "$1/examples/backends.js" "$2"; sleep 1; done`;
  const startScript = () => {
    const env = { ...plainEnvironment(), COTERIE_DATA_DIR: join(folder, "lb") };
    const options = { env, detached: true, stdio: "ignore" } as const;
    const child = spawn("sh", ["-c", loop, process.execPath, root, path], options);
    const ended = once(child, "exit");
    return () => (process.kill(-child.pid!, "SIGKILL"), ended);
  };
  let endScript = startScript();
  onTestFinished(async () => void (await endScript()));
  const expectList = (...names: string[]) =>
    expect
      .poll(() => existsSync(path) && readFileSync(path, "utf8"), soon)
      .toBe(names.map((name) => `${name}\n`).join(""));

  for (const name of ["a", "b", "c"]) await run("lb", `members tag ${name} role=web`);
  await expectList("a", "b", "c");
  await daemons.get("a")!.kill();
  await expectList("b", "c");
  await start("a");
  await expectList("a", "b", "c");
  await run("lb", "members tag b role=db");
  await expectList("a", "c");
  await run("lb", "members remove c --yes");
  await expectList("a");

  await endScript();
  await run("lb", "members tag b role=web");
  await stop("a");
  endScript = startScript();
  await expectList("b");

  await stop("lb");
  await daemons.get("b")!.kill();
  await start("lb");
  await expectList();

  expect(await run("a", "leave --yes")).toMatch(/coterie\s+members\s+remove/);
});

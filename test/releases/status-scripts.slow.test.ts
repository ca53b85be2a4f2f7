/** A script that reads `status --check`, `status --json` and `doctor --json` gets the same answers from 0.9.0 and from this build. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { coterie } from "../../harness/coterie-command.ts";
import { root } from "../../harness/daemon-process.ts";
import { buildRelease } from "../../harness/releases/build.ts";
import type { Doctor, Health } from "../../src/features/status/health/schema.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";

const text = expect.any(String) as string;

async function pairOn(build: string) {
  const net = await namedDaemons(["ann", "nas"], { ann: build, nas: build });
  const run = (name: string, line: string, ...paths: string[]) =>
    coterie([...line.split(" "), ...paths], { build, dataDir: join(net.folder, name) });
  const answers = async (name: string) => {
    const [check, status, doctor] = [
      await run(name, "status --check --json"),
      await run(name, "status --json"),
      await run(name, "doctor --json"),
    ];
    const { verdict } = JSON.parse(status.out) as { verdict: Health };
    const { checks } = JSON.parse(doctor.out) as Doctor;
    for (const problem of verdict.problems)
      expect(problem).toMatchObject({ code: text, severity: text, message: text, fix: text });
    for (const each of checks)
      expect(Object.keys(each)).toEqual(
        expect.arrayContaining(["name", "verdict", "detail", "remedy"]),
      );
    return {
      exitCodes: [check.code, status.code, doctor.code],
      healthy: [(JSON.parse(check.out) as Health).healthy, verdict.healthy],
      codes: verdict.problems.map(({ code }) => code),
      checks: Object.fromEntries(checks.map((each) => [each.name, each.verdict])),
    };
  };
  return { ...net, run, answers };
}

const passing =
  "runtime data-dir lock key-files socket identity peers versions handshake capacity state damage membership councils shares hooks schedules jobs";

test.each([
  ["0.9.0", () => buildRelease("5048234f")],
  ["this build", () => root],
])("the script works on %s", { timeout: 180_000 }, async (_name, buildOf) => {
  const build = buildOf();
  const { answers, folder, run, stop } = await pairOn(build);
  await expect
    .poll(() => answers("nas"), soon)
    .toMatchObject({
      exitCodes: [0, 0, 0],
      healthy: [true, true],
      codes: [],
      checks: Object.fromEntries(passing.split(" ").map((name) => [name, "ok"])),
    });
  // The daemons of a test listen on loopback only.
  if (build === root) expect((await run("ann", "doctor")).out).toMatch(/^warn\taddresses\t.*\n$/);

  mkdirSync(join(folder, "notes"));
  expect(await run("nas", "folder add", join(folder, "notes"))).toMatchObject({ code: 0 });
  expect(await run("ann", "council create main --voters ann,nas")).toMatchObject({ code: 0 });
  await run("nas", "sync");
  expect(await run("ann", "members remove nas --yes")).toMatchObject({ code: 0 });
  const consequences = ["COUNCIL_LACKS_VOTERS", "FOLDER_STOPPED", "NAMESPACE_ACCESS_LOST"];
  await expect
    .poll(() => answers("nas"), soon)
    .toMatchObject({
      exitCodes: [1, 0, 1],
      healthy: [false, false],
      codes: expect.arrayContaining(["NOT_ADMITTED", ...consequences]),
      checks: { membership: "fail", councils: "fail", folders: "fail" },
    });
  if (build === root) {
    // People see only the cause.
    expect((await run("nas", "status")).out).not.toMatch(/^warning/m);
    expect((await run("nas", "doctor")).out).toMatch(
      /^fail\tmembership\t.*\nwarn\taddresses\t.*\n$/,
    );
  }

  await stop("nas");
  const stopped = await run("nas", "status --check --json");
  expect(stopped.code).toBe(1);
  expect(JSON.parse(stopped.out)).toMatchObject({ problems: [{ code: "NOT_RUNNING" }] });
  const offline = await run("nas", "doctor --json");
  expect(offline.code).toBe(1);
  expect((JSON.parse(offline.out) as Doctor).checks).toContainEqual(
    expect.objectContaining({ name: "socket", verdict: "fail" }),
  );
});

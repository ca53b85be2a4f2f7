import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { Ok } from "../../../../src/api/schema.ts";
import { Schedule, ScheduleList } from "../../../../src/features/programs/schedules/routes.ts";
import { featureCommands } from "../../../support/feature-commands.ts";
import { expectSchema } from "../../../support/schema-check.ts";
import { nodeCommand } from "../../../support/fake-programs.ts";

const { folder, here, outOf, expectJson } = featureCommands();

test("--json prints one document of the API's shape", async () => {
  await outOf("council", "create", "main", "--voters", "falcon", "--json");
  const options = ["--cron", "30 2 * * *", "--tz", "Europe/Berlin", "--council", "main"];
  const out = await outOf("schedule", "add", "j", ...options, "--json", "--", ...nodeCommand("0"));
  const schedule: unknown = JSON.parse(out);
  expectSchema(Schedule, schedule);
  const when = { cron: "30 2 * * *", timeZone: "Europe/Berlin" };
  expect(schedule).toMatchObject({ name: "j", when, council: "main", catchUp: "last" });
  await expectJson("schedule ls", ScheduleList);
  await expectJson("schedule run j", Schedule);
  await expectJson("schedule rm j", Ok);
});

test("a command runs now, with its arguments as given, and its result is shown", async () => {
  const file = join(folder.path, "written");
  const script = "fs.appendFileSync(process.argv[1], `${process.argv[2]}\\n`)";
  const words = ["--every", "1d", "--", ...nodeCommand(script), file, "--json; $HOME"];
  const { code, err } = await here("schedule", "add", "write", ...words);
  expect([code, err]).toEqual([0, expect.stringMatching(/^next run: .* schedule rm write$/m)]);
  expect(existsSync(file)).toBe(false);
  expect((await here("schedule", "run", "write")).code).toBe(0);
  expect(readFileSync(file, "utf8")).toBe("--json; $HOME\n");
  expect(await outOf("schedule", "ls")).toMatch(
    /^write\tevery 1 d\t\S+T00:00:00.000Z\t\S+\tfalcon\tok\t.* -e /,
  );
  await here("schedule", "add", "fail", "--every", "1d", "--", ...nodeCommand("process.exit(1)"));
  const failed = await here("schedule", "run", "fail");
  expect([failed.code, failed.err]).toEqual([1, expect.stringContaining("failed: exit code 1")]);
});

test("what is missing or does not fit is said", async () => {
  const errorOf = async (...words: string[]) => (await here("schedule", ...words)).err;
  expect(await errorOf("add", "a", "--", "true")).toContain("give either --cron");
  expect(await errorOf("add", "a", "--every", "1d", "--tz", "UTC", "--", "true")).toContain(
    "either",
  );
  expect(await errorOf("add", "a", "--every", "90s", "--", "true")).toContain("whole minutes");
  expect(await errorOf("add", "a", "--cron", "1 2", "--", "true")).toContain(
    "not a cron expression",
  );
  expect(await errorOf("add", "a", "--every", "1d", "--without-majority", "--", "true")).toContain(
    "needs --council",
  );
  expect(await errorOf("run", "nothing")).toMatch(
    /there is no schedule "nothing"; .* schedule ls$/m,
  );
});

test("the next run is also shown in local time, and --cron says that it means UTC", async () => {
  vi.stubEnv("TZ", "Asia/Shanghai");
  onTestFinished(() => void vi.unstubAllEnvs());
  const add = async (...when: string[]) =>
    (await here("schedule", "add", "local", ...when, "--", ...nodeCommand("0"))).err;
  expect(await add("--every", "7d")).toContain("T00:00:00.000Z (Thursday 08:00 local time)");
  expect(await add("--cron", "30 2 * * 1")).toMatch(/add --tz Asia\/Shanghai\n.*Monday 10:30/);
  expect(await add("--cron", "30 2 * * 1", "--tz", "UTC")).not.toContain("--tz");
});

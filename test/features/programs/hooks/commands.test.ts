import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Ok } from "../../../../src/api/schema.ts";
import { Hook, HookList } from "../../../../src/features/programs/hooks/routes.ts";
import { until } from "../../../support/api-server.ts";
import { featureCommands } from "../../../support/feature-commands.ts";
import { expectSchema } from "../../../support/schema-check.ts";
import { nodeCommand } from "../../../support/fake-programs.ts";

const { folder, here, outOf, expectJson } = featureCommands();
const succeeding = nodeCommand("0");

test("--json prints one document of the API's shape", async () => {
  const options = ["--prefix", "a/", "--type", "all", "--batch", "9", "--timeout", "5s"];
  const out = await outOf("on", "change", "--json", "--name", "j", ...options, "--", ...succeeding);
  const hook: unknown = JSON.parse(out);
  expectSchema(Hook, hook);
  expect(hook).toMatchObject({ name: "j", command: succeeding, prefix: "a/", timeoutMs: 5_000 });
  await expectJson("on ls", HookList);
  await expectJson("on rm j", Ok);
});

test("a message of a topic runs a command, with arguments as they were given", async () => {
  const file = join(folder.path, "rung");
  const script = "fs.writeFileSync(process.argv[1], `${fs.readFileSync(0)}${process.argv[2]}\\n`)";
  const words = [...nodeCommand(script), file, "--json; $HOME"];
  const { code, err } = await here("on", "event", "--topic", "door", "--", ...words);
  expect([code, err]).toEqual([0, expect.stringMatching(/ on rm event$/m)]);
  const rung = () => (existsSync(file) ? readFileSync(file, "utf8") : "");
  await outOf("event", "publish", "door", "open");
  await until(() => rung().endsWith("--json; $HOME\n"));
  expect(JSON.parse(rung().split("\n")[0]!)).toMatchObject({ topic: "door", data: "open" });
  expect(await outOf("on", "ls")).toMatch(/^event\tevent of door\t\d+\t\S+\tok\t.* -e /);
});

test("a command is needed, and one that does not exist is refused", async () => {
  expect((await here("on", "change")).err).toContain("missing required argument 'command'");
  expect((await here("on", "change", "--", "no-such-program")).err).toContain("no program");
  expect((await here("on", "event", "--", "true")).err).toContain("--topic is missing");
  expect((await here("on", "rm", "nothing")).err).toMatch(/there is no hook "nothing"; .* on ls$/m);
});

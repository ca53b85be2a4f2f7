import { expect, onTestFinished, test } from "vitest";
import { jsonReply } from "../../../../src/api/reply.ts";
import { limits } from "../../../../src/core/limits.ts";
import { startFixture } from "../../../support/api-server.ts";
import { runOnTerminal, runPiped } from "../../../../harness/cli-terminal.ts";

test("people see public namespaces, and scripts get them only by asking", async () => {
  const fixture = await startFixture();
  onTestFinished(() => fixture.close());
  const piped = async (line: string) => (await runPiped(line.split(" "), fixture.folder)).out;
  const shown = async () => (await runOnTerminal(["namespace", "ls"], fixture.folder)).out;
  expect(await shown()).toBe("Public: none\nPrivate: none\n");
  for (const line of ["kv put k v -n fleet", "counter add k -n app", "namespace create @pay"])
    await piped(line);
  expect(await shown()).toMatch(/^Public: app, fleet\n\nPrivate:\n.*\n@pay /);
  expect(await piped("namespace ls")).toMatch(/^@pay\t.*\n$/);
  expect(await piped("namespace ls --json")).not.toContain("fleet");
  expect(await piped("namespace ls --public")).toBe("app\nfleet\n");
  await piped("kv del k -n fleet");
  expect(JSON.parse(await piped("namespace ls --public --json"))).toEqual({
    namespaces: [{ name: "app" }],
    truncated: false,
  });

  const namespaces = Array.from({ length: limits.namespacesMax }, (_, n) => ({ name: `n${n}` }));
  fixture.handlers.set("GET /v1/status", () => jsonReply({ state: { namespaces } }));
  const { code, err } = await runPiped(["namespace", "ls", "--public"], fixture.folder);
  expect(code).toBe(5);
  expect(err).toContain("there may be more");
});

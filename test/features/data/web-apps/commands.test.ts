import { expect, test } from "vitest";
import { CreatedToken, TokenList } from "../../../../src/features/data/web-apps/routes.ts";
import { featureCommands } from "../../../support/feature-commands.ts";

const { here, outOf, expectJson } = featureCommands();

test("a token is printed once, listed without its secret, and removed", async () => {
  const words = "--namespace board --origin http://localhost:5173 --read-only --expires 30d";
  const created = await here("token", "create", "board", ...words.split(" "));
  expect(created).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^coterie_[0-9a-f]{64}\n$/),
  });
  expect(created.err).toContain("config set web.listen");
  expect(await outOf("token", "ls")).toMatch(
    /^board\tboard\t\*\tread\thttp:\/\/localhost:5173\t\d{4}-/,
  );
  const [{ createdAt, expiresAt }] = JSON.parse(await outOf("token", "ls", "--json")).tokens;
  expect(expiresAt - createdAt).toBe(30 * 86_400_000); // longer than a timer can wait
  await expectJson("token ls", TokenList);
  await expectJson("token create other --namespace board", CreatedToken);
  expect((await here("token", "create", "board")).err).toContain(
    "there is already a token named board",
  );
  await outOf("token", "rm", "board");
  expect(await outOf("token", "ls")).toMatch(/^other\t[^\n]+\n$/);
});

test.each([
  [["--namespace", "sys"], "not a namespace"],
  [["--origin", "http://localhost:5173/"], "is not an origin"],
  [["--origin", "localhost:5173"], "is not an origin"],
  [["--expires", "0d"], "It must be a time"],
])("token create refuses %s", async (words, problem) => {
  const { code, err } = await here("token", "create", "wrong", ...words);
  expect([code, err]).toEqual([2, expect.stringContaining(problem)]);
});

test("a hint quotes the name of a token", async () => {
  await here("token", "create", "my coterie app");
  expect((await here("token", "create", "my coterie app")).err).toContain("rm 'my coterie app'");
});

/** What the last release offered to programs remains, apart from what the changelog removes. surface.ci.test.ts checks the types. */
import { expect, test } from "vitest";
import { root } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { lastSurface } from "./fixture.ts";
import { readSurface } from "./surface.ts";

test("exports, commands, flags, routes, fields, settings and error codes go only on purpose", async () => {
  const current = new Set(await readSurface(root, temporaryFolder()));
  const lost = lastSurface().flatMap((fact) => (current.has(fact) ? [] : `${fact}\n`));
  const advice = "name it in the changelog, then run: npm test -- releases/surface --update";
  await expect(lost.join(""), advice).toMatchFileSnapshot("removed-surface.txt");
});

import { join } from "node:path";
import { expect, test } from "vitest";
import { readSavedPage, savePage } from "../../../../src/features/status/ui/saved-page.ts";
import { writeFileAtomic } from "../../../../src/host/files.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const page = { port: 20_001, root: "/0123456789abcdef/", sessions: ["a".repeat(64)] };

test("a file of version 1 keeps its address but not its cookies, and a new one keeps both", async () => {
  const path = join(temporaryFolder(), "page.json");
  await writeFileAtomic(path, JSON.stringify({ version: 1, savedAt: 1, ...page }));
  expect(await readSavedPage(path)).toEqual({ ...page, sessions: [] });
  await savePage(path, page, { wallMs: () => 1 });
  expect(await readSavedPage(path)).toEqual(page);
});

import { expect, test } from "vitest";
import { PackFiles } from "../../../../../src/features/files/shares/blocks/pack-files.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

test("a late read does not open a pack again, which nobody would close", async () => {
  const files = await PackFiles.open(temporaryFolder());
  await files.openForAppend(1, 0);
  await files.close();
  await expect(files.read(1, 0, 1)).rejects.toMatchObject({ code: "ABORTED" });
});

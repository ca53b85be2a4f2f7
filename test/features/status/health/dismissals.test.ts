import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { absenceProblems } from "../../../../src/features/status/health/absence-problems.ts";
import { diskProblems } from "../../../../src/features/status/health/disk-problems.ts";
import { startFixture } from "../../../support/api-server.ts";

test.each([
  ["STORE_REPAIRED", "store", ["damaged-1.db", "damaged-2.db"]],
  ["VALUES_DROPPED", "dropped", ["1.jsonl", "1.jsonl", "2.jsonl"]],
] as const)(
  "dismissing %s keeps the file, and the next event warns again",
  async (code, place, files) => {
    const fixture = await startFixture();
    onTestFinished(() => fixture.close());
    const { context } = fixture;
    const warning = () =>
      [...diskProblems(context.paths, context.store), ...absenceProblems(context)].find(
        (each) => each.code === code,
      );
    mkdirSync(context.paths[place], { recursive: true });
    for (const path of files.map((file) => join(context.paths[place], file))) {
      writeFileSync(path, "x\n", { flag: "a" });
      const { dismissal, fix } = warning()!;
      expect(fix).toContain(`coterie dismiss ${dismissal!.name}`);
      await dismissal!.end();
      expect([warning(), existsSync(path)]).toEqual([undefined, true]);
    }
  },
);

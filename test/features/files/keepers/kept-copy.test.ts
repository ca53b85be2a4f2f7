import { expect, test } from "vitest";
import { KeptCopy } from "../../../../src/features/files/keepers/server/kept-copy.ts";
import type { SealedFiles } from "../../../../src/features/files/keepers/server/sealed-files.ts";

test("a discarded copy is deleted after the upload that is under way, and takes no commit", async () => {
  const [steps, written] = [[] as string[], Promise.withResolvers<void>()];
  const files = {
    write: () => written.promise.then(() => void steps.push("write")),
    remove: async () => void steps.push("remove"),
  } as Partial<SealedFiles> as SealedFiles;
  const copy = new KeptCopy(files, "copy", { scope: "", keeper: "" });
  const work = [copy.put(Uint8Array.of(1), "ann"), copy.discard()];
  const first = { number: 1, previous: copy.state.lastHash, packs: [], segments: [] };
  const appended = copy.append(Uint8Array.of(2), first as never, () => true);
  await new Promise(setImmediate);
  written.resolve();
  await Promise.all(work);
  expect([await appended, steps]).toEqual(["outdated", ["write", "remove"]]);
});

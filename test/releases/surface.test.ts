/** Nothing that a release offered to programs is gone. surface.ci.test.ts checks the types. */
import { expect, test } from "vitest";
import { currentWords } from "../../src/compat/words.ts";
import { root } from "../support/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { recordedReleases } from "./build.ts";
import { surfaceOf } from "./fixture.ts";
import { readSurface } from "./surface.ts";

/** Where 94175fe contradicts 4c7cefb: a reply cannot say both `offline` and `left`. */
const contradicted = /^route .*members.* reply.*\.status = left$/;

/** Help does not show deprecated spellings. */
const respelled = (fact: string): string =>
  fact.replace(/(?<=^command ).*/, (words) => currentWords(words.split(" ")).join(" "));

test("all exports, commands, flags, routes, fields, settings and error codes remain", async () => {
  const current = new Set(await readSurface(root, temporaryFolder()));
  expect(recordedReleases()).toEqual(
    expect.arrayContaining([
      "4c7cefb",
      "94175fe",
      "4a53f3e",
      "6784030",
      "2b4864b",
      "db03673",
      "65b09879",
      "8e77fefe",
      "fb7b96ea",
    ]),
  );
  for (const release of recordedReleases()) {
    const lost = surfaceOf(release).filter(
      (fact) => !current.has(respelled(fact)) && !contradicted.test(fact),
    );
    expect(lost, release).toEqual([]);
  }
});

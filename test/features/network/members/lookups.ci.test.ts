/** What `peers` shows of the DHT and gossip. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { namedDaemons } from "../../../support/named-daemons.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const unknownCid = "bafkreicysg23kiwv34eg2d7qweipxwosdo2py4ldv42nbauguluen5v6am";

test("peers shows the mesh, distances, and who provides a share", async () => {
  const { output, run, stop, untilPrints } = await namedDaemons(["ann", "owl"]);
  await untilPrints("ann", "peers --gossip", /^owl\t\w+\tstate,members,events\n$/);
  await untilPrints("ann", "peers --dht", "owl");
  const [{ bucket, distanceBits }] = JSON.parse(await run("ann", "peers --dht --json")).peers;
  expect(bucket + distanceBits).toBe(256);

  const file = join(temporaryFolder(), "note.txt");
  writeFileSync(file, "a note");
  await run("owl", "share add --copies 1", file);
  await untilPrints(
    "ann",
    "peers --providers note.txt",
    /^hop 1: asked owl \(distance 2\d\d, .*\): owl, [^]*^provider owl: found in the DHT, and reported/m,
  );
  expect((await run("ann", "peers --providers note.txt")).match(/asked owl/g)).toHaveLength(1);
  expect(await output("ann", `peers --providers ${unknownCid}`)).toMatch(
    /no provider[^]*no member is known to provide it/,
  );
  expect(await output("ann", "peers --providers notes")).toContain("there is no share named");
  expect(await output("ann", `peers --find ${unknownCid}`)).toContain(`--providers ${unknownCid}`);
  await stop("owl");
  await untilPrints("ann", "peers --providers note.txt", /^provider owl \(offline\): /m);
});

/** One `share get` on a node without a copy, interrupted in each way in turn. */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { coterie } from "../../../../harness/coterie-command.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { connected, joining } from "../../../../harness/daemon-pair.ts";
import { programIn, root } from "../../../../harness/daemon-process.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { noSmallDisk, smallDisk } from "../../../daemon/small-disk.ts";

skipAllFor(noSmallDisk());

const MiB = 2 ** 20;

test(
  "it resumes after Ctrl-C, a crash, a full disk and a lost provider",
  { timeout: 120_000 },
  async () => {
    const disk = await smallDisk(256 * MiB);
    const { daemons, folder, run, start, untilPrints } = await namedDaemons(["ann"]);
    const content = randomBytes(64 * MiB + 3);
    writeFileSync(join(folder, "film"), content);
    await run("ann", "share add --copies 1", join(folder, "film"));
    await run("ann", "config set files.uploadRate 8MiB");
    await run("ann", "config reload");
    const place = { ...disk, dataDir: join(folder, "bob") };
    const startBob = async (words: string[] = []) => {
      const daemon = await daemonOfTest({ through: disk.through!, dataDir: place.dataDir, words });
      await connected(daemons.get("ann")!, daemon);
      return daemon;
    };
    let bob = await startBob(await joining(daemons.get("ann")!));
    // With room for it, bob would take over the copy once ann counts as failed.
    await run("bob", "config set files.quota 16MiB");
    await run("bob", "config reload");
    await untilPrints("bob", "share ls", "film");

    const target = join(disk.dataDir, "..", "copy");
    const parent = join(disk.seenAt!, dirname(target));
    const words = ["share", "get", "film", "-o", target];
    const partials = (): string[] =>
      readdirSync(parent).filter((name) => name.endsWith("partial~"));
    const arrived = (): number =>
      statSync(join(parent, partials()[0] ?? "", "content"), { throwIfNoEntry: false })?.size ?? 0;
    const untilGrown = async (): Promise<void> => {
      const before = arrived();
      await expect.poll(arrived, { ...soon, interval: 10 }).toBeGreaterThan(before + 2 * MiB);
    };
    const failsAfter = async (harm: () => unknown): Promise<string> => {
      const outcome = coterie(words, { ...place, endsWithinMs: 60_000 });
      await untilGrown();
      await harm();
      const { code, err } = await outcome;
      expect([code === 0, existsSync(join(parent, "copy"))]).toEqual([false, false]);
      return err;
    };

    const [program, ...through] = [...disk.through!, process.execPath, programIn(root)];
    const client = spawn(program, [...through, ...words, "--data-dir", place.dataDir]);
    await untilGrown();
    client.kill("SIGINT");
    const [said, ending] = await Promise.all([text(client.stderr), once(client, "exit")]);
    expect(ending).toEqual([null, "SIGINT"]);
    expect(said).toContain(partials()[0]);

    await failsAfter(() => bob.kill());
    bob = await startBob();

    expect(await failsAfter(() => disk.leave(0))).toMatch(/disk is full.*partial~/s);
    disk.leave(128 * MiB);

    expect(await failsAfter(() => daemons.get("ann")!.kill())).toContain(partials()[0]);
    await run("ann", "config unset files.uploadRate");
    await start("ann");
    await connected(daemons.get("ann")!, bob);

    const received = async (): Promise<number> =>
      (await bob.client.request("GET /v1/status")).counters["files.bytes_in"] ?? 0;
    const [lacking, before] = [content.length - arrived(), await received()];
    expect(await coterie(words, place)).toMatchObject({ code: 0 });
    expect(readFileSync(join(parent, "copy")).equals(content)).toBe(true);
    // Leaves may have arrived out of order, which leaves holes in the last window.
    expect((await received()) - before).toBeLessThanOrEqual(lacking + 4 * MiB);
    expect(partials()).toEqual([]);
    expect((await bob.client.request("GET /v1/blocks")).diskBytes).toBeLessThan(MiB);
  },
);

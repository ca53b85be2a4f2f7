/** A member claims to hold shared files that it never fetched, and then the owner's machine dies. */
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { resultOf } from "../features/files/shares/shared-files.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { joining } from "../../harness/daemon-pair.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { fromSource, until } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

test("files survive their owner although a member falsely claims to have copies", async () => {
  const folder = temporaryFolder();
  const names = ["1", "2", "3", "4", "5"];
  for (const name of names) writeFileSync(join(folder, name), randomBytes(100_000));
  const owner = await daemonOfTest({ dataDir: join(folder, "owner") });
  const words = await joining(owner);
  const others = await Promise.all(
    ["b", "c"].map((name) => daemonOfTest({ dataDir: join(folder, name), words })),
  );
  const share = (name: string, copies: number) => {
    const query = {
      path: join(folder, name),
      copiesMin: copies,
      copiesMax: copies,
      replace: true,
    };
    return resultOf(owner.client.stream("POST /v1/shares", { query }));
  };
  const roots: string[] = [];
  for (const name of names) roots.push((await share(name, 1)).root);

  const dataDir = join(folder, "claimant");
  mkdirSync(dataDir, { mode: 0o700 });
  writeFileSync(join(dataDir, "claims"), roots.join("\n"));
  const plugin = join(import.meta.dirname, "claiming-plugin.ts");
  await coterie(["config", "set", "plugins", plugin], { dataDir });
  await coterie(["config", "set", "files.quota", "1KiB"], { dataDir });
  const claimant = await daemonOfTest({ build: fromSource, dataDir, words });
  const holders = async (name: string): Promise<readonly string[]> => {
    const { shares } = await owner.client.request("GET /v1/shares/{name}", { name });
    return shares.flatMap((each) => each.holders);
  };
  for (const name of names) {
    await until("its claim has arrived", async () =>
      (await holders(name)).includes(claimant.info.peerId),
    );
  }

  for (const name of names) await share(name, 2);
  const honest = others.map(({ info }) => info.peerId);
  const isCopied = async (name: string) =>
    (await holders(name)).some((peer) => honest.includes(peer));
  const copied = await Promise.all(
    names.map((name) =>
      until("an honest member has a copy", () => isCopied(name), 30_000).catch(String),
    ),
  );
  await owner.kill();
  const read = names.map((name) => {
    const query = { path: join(folder, `${name} again`) };
    const signal = AbortSignal.timeout(10_000);
    const [reader] = others;
    return resultOf(
      reader!.client.stream("POST /v1/files/{what}/get", { what: name, query, signal }),
    );
  });
  const lost = (await Promise.allSettled(read)).filter(({ status }) => status === "rejected");
  expect({ copied, lost }).toEqual({ copied: names.map(() => undefined), lost: [] });
});

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { resumeAfter } from "../../../releases/fixture.ts";
import { coterie, coterieJson } from "../../../../harness/coterie-command.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const secrets = /coterie-identity-v1|"secret"/;
const through = ["env", "COTERIE_PASSPHRASE=one"];
/** Of format version 2, with the passphrase "one" and the key `k`. */
const fixture = join(import.meta.dirname, "encrypted.backup");

test("keys stay encrypted through a restore and in scheduled backups", async () => {
  const [dataDir, backups] = [join(temporaryFolder(), "node"), temporaryFolder()];
  const verified = await coterieJson<{ createdAt: number }>(["backup", "--verify", fixture]);
  expect(verified).toMatchObject({ encrypted: { owner: true } });
  resumeAfter(verified.createdAt);
  for (const input of ["", "two"]) {
    expect(await coterie(["restore", fixture], { dataDir, input })).toMatchObject({ code: 6 });
  }
  expect(existsSync(dataDir)).toBe(false);
  await coterieJson(["restore", fixture], { dataDir, input: "one" });
  for (const name of ["identity.key", "network.json"]) {
    expect(readFileSync(join(dataDir, name), "utf8")).not.toMatch(secrets);
  }

  const daemon = await daemonOfTest({ dataDir, through });
  expect((await coterie(["kv", "get", "k"], { dataDir })).out).toMatch(/^v/);
  await coterieJson(["backup", "--every", "1d", "--to", backups], { dataDir });
  await coterieJson(["schedule", "run", "backup"], { dataDir });
  await until("it has run", () => JSON.stringify(daemon.log()).includes("is complete and valid"));
  const files = readdirSync(backups).map((name) => join(backups, name));
  for (const file of files) expect(readFileSync(file, "latin1")).not.toMatch(secrets);

  const second = { dataDir: join(temporaryFolder(), "second"), through };
  await coterieJson(["restore", files.at(-1)!, "--new-identity"], second);
  expect((await daemonOfTest(second)).info.network).toEqual(daemon.info.network);
});

import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  generateHybridIdentity,
  generateX25519Identity,
  identityToRecipient,
} from "age-encryption";
import { expect, test } from "vitest";
import { coterie, coterieJson } from "../../../../harness/coterie-command.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { needsProgram } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const secret = "hunter2 ".repeat(5_000);

async function setUp() {
  const folder = temporaryFolder();
  const at = (name: string) => join(folder, name);
  const identity = await generateX25519Identity();
  writeFileSync(at("key"), `${identity}\n`);
  writeFileSync(at("wrong"), await generateX25519Identity());
  const daemon = await daemonOfTest({ dataDir: at("node") });
  await daemon.client.request("POST /v1/kv/{ns}", {
    ns: "default",
    json: { ops: ["a", "b", "c", "d"].map((key) => ({ key, value: secret })) },
  });
  const [to, key] = [
    ["--recipient", await identityToRecipient(identity)],
    ["--identity", at("key")],
  ];
  /** Writes `cut`, which ends after the second chunk. */
  const cut = (bytes: Buffer) => {
    expect(bytes.includes("hunter2")).toBe(false);
    const payload = bytes.indexOf("\n", bytes.indexOf("\n--- ") + 1) + 1 + 16;
    writeFileSync(at("cut"), bytes.subarray(0, payload + 2 * (65_536 + 16)));
  };
  const refusals = (file: string) =>
    [
      [[file], 6, "--identity"],
      [[file, "--identity", at("wrong")], 6, "wrong key"],
      [[at("cut"), ...key], 1, "truncated"],
    ] as const;
  return { at, daemon, here: daemon.info, to, key, cut, refusals };
}

test("an encrypted backup is read with its key; a wrong key or a cut file restores nothing", async () => {
  const { at, here, to, key, cut, refusals } = await setUp();
  await coterieJson(["namespace", "create", "@pay"], here);
  await coterieJson(["kv", "put", "-n", "@pay", "salary", "hunter2"], here);
  await coterieJson(["backup", at("file"), ...to], here);
  cut(readFileSync(at("file")));
  const there = { dataDir: at("restored") };
  for (const [words, code, why] of refusals(at("file")))
    expect(await coterie(["restore", ...words], there)).toMatchObject({
      code,
      err: expect.stringContaining(why),
    });
  expect(existsSync(there.dataDir)).toBe(false);
  expect(await coterieJson(["restore", at("file"), ...key], there)).toMatchObject({
    peerId: here.peerId,
    privateNamespaces: 1,
  });
  expect(await coterie(["export", "--from-backup", at("file"), ...key])).toMatchObject({
    out: expect.stringContaining("salary"),
    err: expect.stringContaining("in clear text"),
  });
});

test("a backup to a post-quantum key is verified, and has no classic recipient", async () => {
  const { at, here } = await setUp();
  const recipient = await identityToRecipient(await generateHybridIdentity());
  const words = ["backup", "--to", at(""), "--recipient", recipient];
  const { file } = await coterieJson<{ file: string }>(words, here);
  expect(readFileSync(file, "latin1")).not.toContain("-> X25519");
});

test("an encrypted export is imported whole or not at all", async () => {
  const { at, here, to, key, cut, refusals } = await setUp();
  const { stdout } = await coterie(["export", ...to], here);
  writeFileSync(at("file"), stdout);
  cut(stdout);
  const { info, client } = await daemonOfTest({ dataDir: at("other") });
  for (const [words, code, why] of refusals(at("file")))
    expect(await coterie(["import", ...words], info)).toMatchObject({
      code,
      err: expect.stringContaining(why),
    });
  expect((await coterie(["kv", "import", at("file")], info)).err).toContain("encrypted with age");
  expect((await client.request("GET /v1/kv/{ns}", { ns: "default" })).items).toEqual([]);
  expect(await coterieJson(["import", "-", ...key], { ...info, input: stdout })).toMatchObject({
    written: 4,
  });
});

test("a passphrase encrypts too, and options that would not encrypt are refused", async () => {
  const { at, here, key } = await setUp();
  writeFileSync(at("phrase"), "\uFEFFcafé\r\n");
  for (const words of [key, ["--passphrase-file", at("phrase")], ["--recipient", "age1typo"]])
    expect(await coterie(["backup", at("file"), ...words], here)).toMatchObject({ code: 2 });
  expect(await coterie(["backup", at("file"), "--encrypt"], here)).toMatchObject({ code: 6 });
  expect(existsSync(at("file"))).toBe(false);
  await coterieJson(["backup", at("file"), "--encrypt"], { ...here, input: "café\n" });
  expect(await coterie(["backup", "--verify", at("file")], { input: "cafe\n" })).toMatchObject({
    code: 6,
  });
  await coterieJson(["backup", "--verify", at("file"), "--passphrase-file", at("phrase")]);
});

test("age decrypts the second backup of a schedule, and what it encrypts is restored", async (context) => {
  needsProgram(context, "age");
  const { at, daemon, here, to, key } = await setUp();
  const folder = temporaryFolder();
  const first = await coterieJson<{ file: string }>(
    ["backup", "--every", "1d", "--keep", "1", "--to", folder, ...to],
    here,
  );
  await coterieJson(["schedule", "run", "backup"], here);
  await until("it has run", () => JSON.stringify(daemon.log()).includes("is complete and valid"));
  expect(existsSync(first.file)).toBe(false);
  expect(readdirSync(folder)).toEqual([expect.stringMatching(/\.backup\.age$/)]);
  const input = execFileSync("age", ["--decrypt", ...key, join(folder, readdirSync(folder)[0]!)]);
  for (const form of ["--encrypt", "--armor"]) {
    writeFileSync(at("theirs"), execFileSync("age", [form, ...to], { input }));
    expect(
      await coterieJson(["restore", at("theirs"), ...key], { dataDir: at(form) }),
    ).toMatchObject({ peerId: here.peerId });
  }
});

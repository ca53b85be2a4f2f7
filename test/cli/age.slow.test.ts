import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { text } from "node:stream/consumers";
import * as age from "age-encryption";
import { expect, test } from "vitest";
import { decryptionOf } from "../../src/cli/age/decrypt.ts";
import { encryptionOf } from "../../src/cli/age/encrypt.ts";
import type { AgeOptions, Terminal } from "../../src/cli/age/options.ts";
import { readChunks, readPassphrase } from "../../src/cli/input.ts";
import { dataDirPaths } from "../../src/host/data-dir/data-dir.ts";
import { unlock } from "../../src/host/data-dir/passphrase.ts";
import { runPiped } from "../../harness/cli-terminal.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const bytes = (latin1: string): Buffer => Buffer.from(latin1, "latin1");
const cp1251 = "\xef\xe0\xf0\xee\xeb\xfc";
const pem = "-----BEGIN PRIVATE KEY-----";

function terminal(input = ""): Terminal & { notes: string[] } {
  const notes: string[] = [];
  const stderr = { write: (note: string) => notes.push(note) };
  return { stdin: new PassThrough().end(bytes(input)), stderr, notes } as never;
}

function fileOf(content: string): string {
  const path = join(temporaryFolder(), "file");
  writeFileSync(path, bytes(content));
  return path;
}

async function encrypted(key: string): Promise<string> {
  const encrypter = new age.Encrypter();
  encrypter.setScryptWorkFactor(2);
  if (key.startsWith("age1")) encrypter.addRecipient(key);
  else encrypter.setPassphrase(key);
  return Buffer.from(await encrypter.encrypt("data")).toString("latin1");
}

function decrypt(file: string, options: AgeOptions, io = terminal()): Promise<string> {
  return text(decryptionOf(io, "file", options).read(readChunks(fileOf(file), io.stdin)));
}

test.each([
  cp1251,
  "caf\xe9",
  "??????\r\n",
  " \nsecret",
  "a\n\x93\xfe",
  "MAGIC\n\x01\x02",
  "p\0w\0",
  `${pem}\nsecret`,
  `\xef\xbb\xbf${pem}\r\nsecret`,
  "# created: 2026-01-01\nAGE-SECRET-KEY-1",
  "# for backups\rsecret",
  "Passphrase:\nsecret",
  "PuTTY-User-Key-File-3: ssh-rsa\nsecret",
  "untrusted comment: minisign\nsecret",
  '{\n"d": "secret"}',
  "[Interface]\nPrivateKey = secret",
  "ssh-ed25519 AAAAC3 me",
  `age1${"q".repeat(58)}`,
])("%j encrypts nothing, from a file or from stdin", async (content) => {
  for (const source of [{}, { passphraseFile: fileOf(content) }]) {
    await expect(
      encryptionOf(terminal(content), { encrypt: true, ...source }),
    ).rejects.toMatchObject({ code: "BAD_PASSPHRASE" });
  }
});

test.each([
  `hunter2\r\n${cp1251}`,
  `correct horse\n${pem}`,
  "#x7!kq\nnotes",
  "# alone",
  "really???",
  "{x7!kq\nnotes",
])("%j is a passphrase", async (content) => {
  for (const source of [{}, { passphraseFile: fileOf(content) }]) {
    expect(await encryptionOf(terminal(content), { encrypt: true, ...source })).toBeDefined();
  }
});

test.each([
  [cp1251, "\ufffd".repeat(6)],
  [`${pem}\nsecret`, pem],
])("what 0.3.0 encrypted with %j opens, with a warning", async (content, used) => {
  for (const source of [{}, { passphraseFile: fileOf(content) }]) {
    const io = terminal(content);
    expect(await decrypt(await encrypted(used), source, io)).toBe("data");
    expect(io.notes.join()).toContain("write it again");
  }
});

test.each(["word", "\ufeffword"])("stdin with a byte order mark opens %j", async (used) => {
  expect(await decrypt(await encrypted(used), {}, terminal("\xef\xbb\xbfword\r\n"))).toBe("data");
});

test("letters that arrive in pieces stay whole", async () => {
  const stdin = Readable.from([...Buffer.from("пароль\n")].map((byte) => Buffer.of(byte)));
  expect(await readPassphrase({ stdin } as never, "")).toBe("пароль");
});

test("a node's passphrase follows the same rules", async () => {
  const root = join(temporaryFolder(), "node");
  const set = (input: string) => runPiped(["passphrase", "set"], root, input);
  expect(await set(`${pem}\n`)).toMatchObject({ code: 6 });
  expect(await set("\ufeffword\r\n")).toMatchObject({ code: 0 });
  for (const given of ["word", "\ufeffword\r"]) await unlock(dataDirPaths(root), given);
});

test("a high work factor is not called damage", async () => {
  const file = (await encrypted("word")).replace(" 2\n", " 21\n");
  await expect(decrypt(file, {}, terminal("word"))).rejects.toThrow("work factor");
});

test("a plugin's key matters only if no other fits", async () => {
  const key = await age.generateX25519Identity();
  const file = await encrypted(await age.identityToRecipient(key));
  const plugin = "AGE-PLUGIN-YUBIKEY-1QQ\n";
  expect(await decrypt(file, { identity: [fileOf(plugin + key)] })).toBe("data");
  await expect(decrypt(file, { identity: [fileOf(plugin)] })).rejects.toThrow("plugin's key");
});

test("recipients come from files too, and mixing their kinds is refused", async () => {
  const classic = await age.identityToRecipient(await age.generateX25519Identity());
  const hybrid = await age.identityToRecipient(await age.generateHybridIdentity());
  const io = terminal();
  const from = (content: string) => encryptionOf(io, { recipientsFile: [fileOf(content)] });
  expect(await from(`# me\r\n\r\n${classic}\r\n`)).toMatchObject({ recipients: [classic] });
  await expect(from("# nobody")).rejects.toThrow("has no key");
  await expect(from(`${classic}\nage1typo`)).rejects.toThrow("line 2");
  expect(io.notes).toEqual([]);
  await expect(from(`${classic}\n${hybrid}`)).rejects.toThrow("a classic key would undo");
  expect(await from(hybrid)).toMatchObject({ recipients: [hybrid] });
});

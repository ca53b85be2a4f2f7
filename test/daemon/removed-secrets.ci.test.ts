/**
 * A member gets nothing of what was removed before its access began. The owner and a friend remove secrets of every type, in every kind of
 * namespace, and only then is the latecomer admitted. A new route that reads is called without being listed.
 *
 * A value begins with `SECRET`. A name begins with `DELETED`: its deletion must have that name, so it is on the disk, but no command shows it.
 * Of a folder's files, only the contents are secrets here.
 */
import fs from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { joinFolder, settled, treeOf, write } from "../../harness/folder-of-test.ts";
import type { DaemonProcess } from "../../harness/daemon-process.ts";
import { erasableClasses } from "../../src/history/erasure-rows.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";
import { filesWith, readAll } from "../support/search-files.ts";

/** The latecomer keeps a copy of `@kept`, and asks a holder for `@asked`. */
const namespaces = ["default", "@private", "@asked", "@kept"];

const planted = [
  "kv put key SECRET-overwritten",
  "kv put DELETED-key SECRET-deleted",
  "kv put --multi multi SECRET-overwritten-multi",
  "kv put --multi DELETED-multi SECRET-deleted-multi",
  "record set record a=SECRET-by-author DELETED-b=SECRET-unset-by-author stays=PUBLIC-field",
  "record set record c=SECRET-by-friend DELETED-d=SECRET-unset-by-friend",
  "record set emptied DELETED-e=SECRET-last-field",
  "record set DELETED-record field=SECRET-deleted-record",
  "set add set DELETED-element PUBLIC-element",
  "set add DELETED-set DELETED-last-element",
  "log append DELETED-log SECRET-item",
  "doc edit DELETED-doc ./text",
  "counter add DELETED-counter 987654321",
  "kv put imported SECRET-imported-key",
  "record set imported field=SECRET-imported-field",
];
const removedByOwner = [
  "kv put key PUBLIC-value",
  "kv put --multi multi PUBLIC-multi",
  "record set record a=1",
  "record unset record DELETED-b",
  "log del DELETED-log",
  "doc del DELETED-doc",
];
const removedByFriend = [
  "kv del DELETED-key",
  "kv del --multi DELETED-multi",
  "record set record c=1",
  "record unset record DELETED-d",
  "record unset emptied DELETED-e",
  "record rm DELETED-record",
  "set rm set DELETED-element",
  "set rm DELETED-set DELETED-last-element",
  "counter del DELETED-counter",
];
const values = ["SECRET-", "987654321"];

/** The keys of each type, with the words of its commands. */
const keysByType = {
  kv: ["key", "imported", "DELETED-key"],
  "kv --multi": ["multi", "DELETED-multi"],
  record: ["record", "emptied", "imported", "DELETED-record"],
  set: ["set", "DELETED-set"],
  log: ["DELETED-log"],
  doc: ["DELETED-doc"],
  counter: ["DELETED-counter"],
};
const types = ["record", "counter", "set", "log", "doc"];

const readingAll = [
  ...["kv", ...types].flatMap((type) => [
    `${type} ls`,
    `${type} undo --prefix= --since 1d --dry-run`,
  ]),
  ...types.map((type) => `${type} history`),
  "kv history --multi",
  "kv undo --multi --prefix= --since 1d --dry-run",
  "kv export",
  "export",
];
const readingKeys = Object.entries(keysByType).flatMap(([type, keys]) => {
  const command = (verb: string): string => type.replace(/ |$/, ` ${verb} `).trim();
  const commands = [command("history"), command("undo --dry-run"), "explain", "trace"];
  return keys.flatMap((key) => commands.map((words) => ({ key, line: `${words} ${key}` })));
});

type Operation = { responses: { 200: { content: Record<string, unknown> } } };
type AnyClient = { request(route: string, input: object): Promise<unknown> };

/** Returns the answers of all routes that read, apart from streams, with the names that were asked for left out. */
async function answersOfRoutes({ client }: DaemonProcess): Promise<Map<string, string>> {
  const { request } = client as unknown as AnyClient;
  const { paths } = (await request("GET /v1/openapi.json", {})) as {
    paths: Record<string, { get?: Operation }>;
  };
  const choices: Record<string, string[]> = {
    ns: namespaces,
    key: [...new Set(Object.values(keysByType).flat())],
    name: ["files"],
    element: ["DELETED-element"],
  };
  const answers = new Map<string, string>();
  for (const [path, { get }] of Object.entries(paths)) {
    if (get?.responses[200].content["application/json"] === undefined) continue;
    let inputs: Record<string, unknown>[] = [{}];
    for (const name of path.match(/(?<=\{)\w+/g) ?? [])
      inputs = inputs.flatMap((input) =>
        (choices[name] ?? []).map((to) => ({ ...input, [name]: to })),
      );
    if (path === "/v1/erasures/{ns}")
      inputs = inputs.flatMap((input) =>
        [...erasableClasses.keys()].map((type) => ({ ...input, query: { type } })),
      );
    if (/folders.*(?:history|explain|compare)$/.test(path))
      inputs = ["replaced", "DELETED-file"].map((file) => ({
        name: "files",
        query: { path: file },
      }));
    for (const input of inputs) {
      const text = await request(`GET ${path}`, input).then(JSON.stringify, String);
      const { path: file } = (input["query"] ?? {}) as { path?: string };
      const asked = [input["key"], input["element"], file].filter(
        (each) => typeof each === "string",
      );
      answers.set(
        `${path} ${JSON.stringify(input)}`,
        asked.reduce((rest, name) => rest.replaceAll(name, ""), text),
      );
    }
  }
  return answers;
}

/** Returns the events of a watch from the start, up to the key that was written last. */
async function watched({ client }: DaemonProcess, ns: string): Promise<string> {
  let events = "";
  for await (const event of client.stream("GET /v1/watch/{ns}", { ns, query: { cursor: "0" } })) {
    events += JSON.stringify(event);
    if (event.key === "last") break;
  }
  return events;
}

test("a latecomer gets nothing that was removed before", { timeout: 400_000 }, async () => {
  const { folder, daemons, attempt, run, output, start, stop, untilPrints } = await namedDaemons([
    "owner",
    "friend",
  ]);
  const at = (path: string): string => join(folder, path);
  const untilSucceeds = (name: string, line: string): Promise<void> =>
    expect.poll(() => attempt(name, line), soon).toMatchObject({ code: 0 });
  const runAll = async (name: string, ns: string, lines: readonly string[]): Promise<void> => {
    for (const line of lines) await run(name, `${line.replace("./", `${folder}/`)} -n ${ns}`);
  };
  write(folder, {
    text: "SECRET-document",
    "files/replaced": "SECRET-replaced-file",
    "files/DELETED-file": "SECRET-deleted-file",
  });
  await run("owner", "namespace create @private --write friend");
  await run("owner", "namespace create @asked --write friend --copies 2");
  await run("owner", "namespace create @kept --write friend --copies 2");
  await run("owner", "folder add --write friend", at("files"));
  await untilSucceeds("friend", "namespace join @private");
  for (const ns of ["@asked", "@kept"])
    await untilSucceeds("friend", `namespace join ${ns} --keep`);
  await joinFolder(daemons.get("friend")!, "files", at("friends-files"));
  await runAll("owner", "source", ["kv put imported 1", "record set imported field=1"]);
  await run("owner", "export -n source", at("source.jsonl"));

  for (const ns of namespaces) await runAll("owner", ns, [...planted, "kv put planted yes"]);
  await expect.poll(() => treeOf(at("friends-files")), soon).toHaveProperty("DELETED-file");
  // The entries of an earlier run belong to another writer id.
  await run("owner", "sync --with friend");
  await stop("owner");
  for (const ns of namespaces) await runAll("friend", ns, removedByFriend);
  await start("owner");
  for (const ns of namespaces) {
    await untilPrints("owner", `counter get DELETED-counter -n ${ns}`, "no such");
    await runAll("owner", ns, removedByOwner);
    await run("owner", `import -n source --into ${ns}`, at("source.jsonl"));
  }
  write(folder, { "files/replaced": "PUBLIC-file" });
  fs.rmSync(at("files/DELETED-file"));
  await expect.poll(() => treeOf(at("friends-files")), soon).toEqual({ replaced: "PUBLIC-file" });
  // A backup has the replicated state without the history.
  for (const name of ["owner", "friend"]) {
    const left = async (): Promise<string[]> => {
      fs.rmSync(at("check"), { recursive: true, force: true });
      fs.mkdirSync(at("check"));
      await run(name, "backup", at("check/backup"));
      expect(filesWith("PUBLIC-field", readAll(at("check")))).not.toEqual([]);
      return filesWith("SECRET-", readAll(at("check")));
    };
    await expect.poll(left, { ...soon, interval: 1_000 }).toEqual([]);
  }

  await start("late", ["--name", "late", "--join", (await run("owner", "invite")).trim()]);
  const late = daemons.get("late")!;
  await untilPrints("owner", "members", "late");
  await run("owner", "namespace allow @private --read late");
  await run("owner", "namespace allow @asked --read late");
  await run("owner", "namespace allow @kept --write late");
  await run("owner", "namespace allow @files --write late");
  await untilSucceeds("late", "namespace join @private");
  await untilSucceeds("late", "namespace join @kept --keep");
  await joinFolder(late, "files", at("lates/files"));
  await expect.poll(() => treeOf(at("lates/files")), soon).toEqual({ replaced: "PUBLIC-file" });
  await settled(late, "files");
  for (const ns of namespaces) {
    await untilPrints("late", `kv get key -n ${ns}`, "PUBLIC-value");
    await untilPrints("late", `record get record -n ${ns}`, "PUBLIC-field");
    await runAll("owner", ns, ["kv put last PUBLIC-erased-later", "kv put last yes"]);
    await untilPrints("late", `kv get last -n ${ns}`, "yes");
  }

  const answers = await answersOfRoutes(late);
  for (const ns of namespaces) {
    answers.set(`watch ${ns}`, await watched(late, ns));
    for (const line of readingAll)
      answers.set(`${line} ${ns}`, await output("late", `${line} -n ${ns}`));
    for (const { key, line } of readingKeys) {
      const text = await output("late", `${line} -n ${ns} --json`);
      answers.set(`${line} ${ns}`, text.replaceAll(key, ""));
    }
    // A name that was guessed right must look like any other.
    const guess = (element: string) => output("late", `explain set --element ${element} -n ${ns}`);
    expect
      .soft((await guess("DELETED-element")).replaceAll("DELETED", "NEVER"))
      .toBe(await guess("NEVER-element"));
  }
  for (const line of ["folder history", "folder restore"])
    answers.set(line, await output("late", line, at("lates/files/replaced")));
  for (const line of ["folder history", "folder restore", "folder explain"]) {
    const guess = (file: string) => output("late", line, at(`lates/files/${file}`));
    expect
      .soft((await guess("DELETED-file")).replaceAll("DELETED", "NEVER"))
      .toBe(await guess("NEVER-file"));
  }
  for (const line of [
    "status --all --verbose",
    "doctor --all",
    "logs",
    "usage",
    "folder status files",
  ])
    answers.set(line, await output("late", line));
  const leaks = [...answers].filter(([, text]) =>
    [...values, "DELETED-"].some((secret) => text.includes(secret)),
  );
  expect.soft(leaks.map(([asked, text]) => `${asked}: ${text.slice(0, 300)}`)).toEqual([]);
  // Each road was open, and what is erased later can be read.
  expect([...answers].filter(([, text]) => /unknown (?:option|command)/.test(text))).toEqual([]);
  for (const ns of namespaces) {
    expect(answers.get(`watch ${ns}`)).toContain("PUBLIC-element");
    expect(answers.get(`explain record ${ns}`)).toContain("PUBLIC-field");
    expect(await run("friend", `record history record -n ${ns}`)).toContain("SECRET-by-friend");
  }
  // More access does not move its beginning.
  await run("owner", "namespace allow @asked --write late");
  await untilSucceeds("late", "kv put promoted yes -n @asked");
  expect(await run("late", "kv history last -n @asked")).toContain("PUBLIC-erased-later");

  await run("late", "backup", at("lates/backup"));
  await run("late", "export", at("lates/export.jsonl"));
  await stop("late");
  const files = readAll(at("late"), at("lates"));
  expect(filesWith("SECRET-", files)).toEqual([]);
  expect(filesWith("DELETED-", files)).not.toContain(at("lates/export.jsonl"));
  expect(filesWith("PUBLIC-field", files)).toContain(at("lates/backup"));
  expect(filesWith("PUBLIC-field", readAll(at("late"))).length).toBeGreaterThanOrEqual(3);
});

/**
 * No command hands a secret to a member without access. The owner has secrets of every kind, and runs each command in the most careless
 * way: with default flags, and with its output in a folder that the guest synchronizes. A new command must be added to one of the tables.
 */
import fs from "node:fs";
import { join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, test } from "vitest";
import type { Command } from "../../src/cli/command.ts";
import { createProgram } from "../../src/cli/main.ts";
import { processIo } from "../../src/cli/output.ts";
import { commands } from "../../src/commands.ts";
import { lendingRefusal } from "../../src/host/platform/refusals.ts";
import { joinFolder, settled, treeOf, write } from "../../harness/folder-of-test.ts";
import { runRedirected } from "../../harness/cli-terminal.ts";
import { program } from "../../harness/daemon-process.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";
import { filesWith, readAll } from "../support/search-files.ts";
import { skipFor } from "../support/skipping.ts";

const history = "./vault/.coterie/history";
const pay = "-n @pay";

/** These succeed. `./` is the owner's home, in which the guest synchronizes `open`, but not `vault`. */
const succeeding = [
  `kv put ${pay} SECRET-key SECRET-value`,
  `kv put ${pay} gone SECRET-deleted`,
  `kv del ${pay} gone`,
  `kv import ${pay} ./private/keys.jsonl`,
  "kv put hello PUBLIC-value",
  `record set ${pay} record field=SECRET-field other=1`,
  `record unset ${pay} record other`,
  `record set ${pay} spare field=SECRET-spare`,
  `record rm ${pay} spare`,
  `counter del ${pay} SECRET-counter`,
  `set add ${pay} set SECRET-element SECRET-other`,
  `set rm ${pay} set SECRET-other`,
  `log append ${pay} log SECRET-item`,
  `log append ${pay} old-log SECRET-item`,
  `log del ${pay} old-log`,
  `doc edit ${pay} doc ./private/text`,
  `doc edit ${pay} old-doc ./private/key`,
  `doc del ${pay} old-doc`,
  `on change ${pay} --name hook -- true`,
  "export ./private/all.jsonl",
  "import ./private/all.jsonl",
  "export ./open/public.jsonl -n default",
  "export ./open/all.age --recipient KEY",
  "kv export ./open/keys.jsonl",
  "backup ./private/node.backup",
  "backup --to ./open --recipient KEY",
  "keeper add @pay guest",
  "keeper add vault guest",
  "share add ./vault",
  "share add ./open",
  "share add ./open/sub",
  "share add ./nested",
  "share get vault -o ./open/vault-copy",
  "share export vault ./open/vault.car",
  "share import ./open/vault.car",
  "share pin vault",
  "run --in ./vault --in ./open/sub --in ./nested -- grep -R . .",
  "run --each ./open/sub -- cat {}",
  "run --in ./vault --out ./open/results -- cp -RL vault copy",
  "folder add ./project",
  "folder history ./vault/passport",
  "folder restore ./vault/passport",
  "schedule add copy --every 1d -- NODE PROGRAM backup --to ./open",
  "sync --timeout 1ms",
  "status --all --verbose",
  "doctor --all",
  "logs",
  "usage",
  "config show",
  "namespace show @pay",
  "jobs ls",
];
/** Their exit code is a verdict. */
const verdicts = /^(?:sync|doctor|status)/;

/** These are refused because of what they would send or write. */
const refused = [
  "kv put -n pay SECRET-key SECRET-forgotten",
  "kv import -n pay ./private/keys.jsonl",
  "record set -n pay record field=SECRET-forgotten",
  "counter add -n pay SECRET-counter",
  "set add -n pay set SECRET-forgotten",
  "log append -n pay log SECRET-forgotten",
  "doc edit -n pay doc ./private/text",
  ...["kv get", "kv history", "explain", "trace"].map((name) => `${name} ${pay} SECRET-key`),
  ...["kv", "record", "counter", "set", "log", "doc"].flatMap((type) => [
    `${type} ls ${pay}`,
    `${type} undo ${pay} gone`,
  ]),
  ...["record", "counter", "set", "log", "doc"].map((type) => `${type} history ${pay}`),
  `kv watch ${pay} --from-start --timeout 5s`,
  `doc watch ${pay} --from-start --timeout 5s`,
  `record get ${pay} record`,
  `counter add ${pay} SECRET-counter`, // It prints the total.
  `counter get ${pay} SECRET-counter`,
  `set has ${pay} set SECRET-element`,
  `log tail ${pay} log`,
  `doc get ${pay} doc`,
  `doc export ${pay} doc -o ./open/doc`,
  `doc edit ${pay} doc ./open/edited`,
  `kv get ${pay} SECRET-key -o ./link-to-open/value`,
  `kv export ${pay}`,
  `kv export ${pay} ./open/pay.jsonl`,
  `trace ${pay} SECRET-key --otlp ./open/trace`,
  "export",
  "export ./open/all.jsonl",
  "export ./link-to-open/old.jsonl --from-backup ./private/node.backup",
  "backup -",
  "backup ./link-to-open/node.backup",
  "backup --to ./open/sub",
  "backup --to ./open --every 1d",
  "restore ./private/node.backup --data-dir ./open/restored",
  "init --data-dir ./open/new",
  "up --detach --data-dir ./open/new",
  "network root-key",
  "invite",
  `token create board ${pay}`,
  "ui",
  "lend --to guest --folder ./open/jobs",
  "lend --to guest --programs ./vault",
  `kv put old --file ${history}/OLD`,
  `log append old --file ${history}/OLD`,
  `doc edit old ${history}/OLD`,
  `folder add ${history}`,
  `share add ${history}`,
  "share add ./link-to-history",
  "share add ./project",
  "share add ./owner",
  "run --in ./project -- grep -R . .",
  "run --each ./project -- cat {}",
  "run --in ./link-to-history -- grep -R . .",
  `run --each ${history} -- cat {}`,
  "run --in ./owner -- grep -R . .",
];

/** The test runs these itself. */
const inSetup = "namespace create, folder join, schedule run";

const notRun = {
  "reads no files, keys or private values, and sends at most its arguments": `
    down, restart, dismiss, top, autostart on, autostart off, autostart status, config get, config set, config unset, config path,
    config reload, id, members, peers, ping, public-dht install, version, completion, complete, namespace ls, namespace quota,
    namespace copies, council create, council voters, council recover, council ls, cas get, cas put, cas swap, cas del, cas ls, lease run,
    lease acquire, lease renew, lease release, lease ls, service ls, service status, service forward, service connect, service rm,
    folder ls, folder status, folder verify, folder conflicts, folder explain, folder pause, folder resume, keeper ls, keeper rm,
    keeper verify, share cat, share serve, share ls, share status, share rm, share unpin, share verify, share gc, share diag,
    event publish, event subscribe, on member-joined, on member-failed, on member-recovered, on member-offline, on member-removed,
    on member-updated, on health-changed, on event, on question, event ask, on folder-changed, on ls, on rm, schedule ls, schedule rm, token ls, token rm,
    jobs show, jobs logs, jobs cancel, jobs rm, jobs why`,
  "writes only to the data directory, or to the members of one namespace": `
    passphrase set, passphrase remove, repair, downgrade, join, leave, network recover, namespace join, namespace deny, namespace drain,
    namespace recover, namespace purge, namespace rm, namespace undo, folder keep, folder compact, folder leave, keeper recover,
    network erase-leftovers, folder withdraw, doc refresh`,
  "is the user's explicit grant":
    "namespace allow, folder confirm, service expose, service accept, service gateway",
  "works on a network of its own": `
    testnet up, testnet ls, testnet status, testnet partition, testnet heal, testnet link, testnet clock, testnet kill, testnet start,
    testnet pause, testnet resume, testnet sleep, testnet wake, testnet roam, testnet converge, testnet ui, testnet test, testnet chaos,
    testnet partition-test, testnet soak, testnet check, testnet exec, testnet logs, testnet run, testnet driver, testnet reaper,
    testnet router, testnet switch, testnet forwarder, testnet down, testnet demo, maelstrom test, maelstrom serve`,
};

async function pathsOf(command: Command): Promise<string[]> {
  await command.load();
  if (command.commands.length === 0) return [command.path];
  return (await Promise.all((command.commands as Command[]).map(pathsOf))).flat();
}

async function expectEveryCommandCovered(): Promise<void> {
  const all = await pathsOf(createProgram(commands, processIo()));
  const lines = [...succeeding, ...refused];
  const listed = [inSetup, ...Object.values(notRun)].flatMap((text) => text.trim().split(/,\s+/));
  const others = all.filter((path) => !lines.some((line) => `${line} `.startsWith(`${path} `)));
  expect(listed.toSorted()).toEqual(others.toSorted());
}

test("no command hands a secret to a member without access", { timeout: 300_000 }, async () => {
  await expectEveryCommandCovered();
  skipFor(lendingRefusal);
  const {
    folder: home,
    daemons,
    run,
    output,
    start,
    stop,
    untilPrints,
  } = await namedDaemons(["owner", "friend"]);
  const at = (path: string): string => join(home, path);
  const [owner, friend] = [daemons.get("owner")!, daemons.get("friend")!];
  await run("guest", "config set keeper.quota 1GiB");
  await start("guest", ["--name", "guest", "--join", (await run("owner", "invite")).trim()]);
  await untilPrints("owner", "members", "guest");
  await untilPrints("guest", "members", "owner");
  await run("guest", "lend --to owner --unsandboxed owner --when always");

  write(home, {
    "vault/passport": "SECRET-history",
    "vault/readme": "PUBLIC-vault",
    "vault/.coterieignore": "*.pem",
    "vault/id.pem": "SECRET-ignored",
    "open/.coterieignore": ".env\n./sub/mistaken",
    "open/sub/.env": "SECRET-ignored-below",
    "open/.gitignore": "*.token",
    "open/sub/.gitignore": "/local",
    "open/sub/api.token": "SECRET-gitignored",
    "open/sub/local/settings": "SECRET-gitignored-below",
    "open/sub/mistaken": "SECRET-mistaken-pattern",
    "open/sub/plain": "PUBLIC-folder",
    "project/main": "",
    "private/key": "SECRET-linked",
    "private/text": "SECRET-document",
    "private/keys.jsonl": '{"key":"imported","value":"SECRET-imported"}\n',
  });
  fs.symlinkSync(at("private"), at("project/deploy"));
  fs.symlinkSync(at("private/key"), at("project/key"));
  fs.symlinkSync(at("open"), at("link-to-open"));
  fs.symlinkSync(at(history), at("link-to-history"));
  for (const name of ["network.json", "identity.key"])
    fs.cpSync(at(`owner/${name}`), at(`nested/node/${name}`));
  await run("owner", "namespace create @pay");
  await run("owner", `counter add ${pay} SECRET-counter`);
  await run("owner", "folder add --write friend", at("vault"));
  await run("owner", "folder add", at("open"));
  await joinFolder(daemons.get("guest")!, "open", at("guests/open"));
  await joinFolder(friend, "vault", at("friends-vault"));
  await expect.poll(() => treeOf(at("friends-vault"))["passport"], soon).toBeDefined();
  await settled(friend, "vault");
  fs.rmSync(at("friends-vault/passport"));
  await expect.poll(() => filesWith("SECRET-history", readAll(at(history))), soon).toHaveLength(1);
  await settled(owner, "vault");

  const values: Record<string, string> = {
    KEY: await identityToRecipient(await generateIdentity()),
    OLD: fs.readdirSync(at(history))[0]!,
    NODE: process.execPath,
    PROGRAM: program,
  };
  const carelessly = (line: string) => {
    const words = line
      .split(" ")
      .map((word) =>
        word
          .replace(/\b(?:KEY|OLD|NODE|PROGRAM)$/, (name) => values[name]!)
          .replace(/^\.\//, `${home}/`),
      );
    return runRedirected(words, at("owner"), at("open/output"));
  };
  for (const line of succeeding) {
    const { code, err } = await carelessly(line);
    if (!verdicts.test(line)) expect.soft(code, `${line}: ${err}`).toBe(0);
  }
  for (const line of refused) {
    const { err } = await carelessly(line);
    expect
      .soft(err, line)
      .toMatch(
        /^coterie: .*(?:synchronized folder|data directory|link out of|overlaps|private @pay)/m,
      );
  }
  expect(await output("owner", "schedule run copy")).toContain("exit");

  // The guest takes all that it can get.
  write(home, { "open/last": "" });
  await run("owner", "sync --with guest --folder open");
  await run("owner", "sync --with guest --namespace default");
  const { shares } = await owner.client.request("GET /v1/shares");
  for (const { root } of shares) await run("guest", `share get ${root} -o`, at(`guests/${root}`));
  await run("guest", "export", at("guests/export.jsonl"));
  await joinFolder(daemons.get("guest")!, "project", at("guests/project"));
  await expect.poll(() => treeOf(at("guests/project")), soon).toHaveProperty("main");
  await settled(daemons.get("guest")!, "project");
  for (const line of [
    "namespace join @pay",
    `kv ls ${pay}`,
    `folder join vault ${at("guests/vault")}`,
  ])
    fs.appendFileSync(at("guests/answers"), await output("guest", line));
  await stop("guest");

  const files = readAll(at("guest"), at("guests"));
  const keyText = (name: string): string =>
    fs
      .readFileSync(at(`owner/${name}`), "utf8")
      .trim()
      .split(/\s/)
      .at(-1)!;
  const keys = ["identity.key", "root.key"].map(keyText);
  const { rootKey } = await owner.client.request("GET /v1/network/root-key");
  for (const secret of [
    "SECRET-",
    rootKey!,
    ...keys,
    ...keys.map((key) => Buffer.from(key, "hex")),
  ])
    expect.soft(filesWith(secret, files), String(secret)).toEqual([]);
  // Each road was open, and the search finds what took it.
  expect(filesWith("PUBLIC-value", files)).toContain(at("guests/export.jsonl"));
  expect(filesWith("PUBLIC-folder", files)).toContain(at("guests/open/sub/plain"));
  expect(filesWith("PUBLIC-vault", files)).toEqual(
    expect.arrayContaining([
      at("guests/open/output"),
      at(`guests/${shares.find(({ name }) => name === "vault")!.root}/readme`),
    ]),
  );
  for (const key of keys) expect(filesWith(key, readAll(at("owner")))).not.toEqual([]);
});

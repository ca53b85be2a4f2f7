/** Replaces a machine as a user would: with the commands that Coterie prints, and without ever reading a peer id. */
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { exitCodes } from "../../../../src/core/errors.ts";
import { runOnTerminal, runPiped } from "../../../../harness/cli-terminal.ts";
import type { Command } from "../../../../src/cli/command.ts";
import { createProgram } from "../../../../src/cli/main.ts";
import { processIo } from "../../../../src/cli/output.ts";
import { commands } from "../../../../src/commands.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";

const pi = "李明's pi";

/** Returns the words of each `coterie` command in a line, as sh splits them. */
function commandsIn(line: string): string[][] {
  const script = `coterie() { printf '%s\\t' "$@"; echo; }; npx() { "$@"; }; ${line}`;
  const lines = execFileSync("sh", ["-c", script], { encoding: "utf8" }).trimEnd().split("\n");
  return lines.map((each) => each.replace(/\t$/, "").split("\t"));
}

/** Returns every `ls` and `status` of the command tree, so that a new one is covered without a change here. */
async function listingCommands(): Promise<Command[]> {
  const root = createProgram(commands, processIo());
  const groups = (root.commands as Command[]).filter(
    (each) => !["testnet", "maelstrom"].includes(each.name()),
  );
  for (const group of groups) await group.load();
  const all = groups.flatMap((group) => [group, ...(group.commands as Command[])]);
  return all.filter((command) => ["ls", "status"].includes(command.name()));
}

const argumentOf: Readonly<Record<string, string>> = {
  "folder status": "notes",
  "service status": "wiki",
  "share status": "notes",
};
const otherListings = [
  "members",
  "peers",
  "peers --dht",
  "peers --gossip",
  "status --all",
  "doctor",
  "lend",
  "usage",
  "explain k",
  "trace k",
  "kv history k",
  "ping nas",
  "namespace show @pay",
];

test("a successor gets all that named the removed machine, and no output has a whole peer id", async () => {
  const { attempt, daemons, folder, output, run, start, stop, untilPrints } = await namedDaemons([
    "ann",
    "nas",
    pi,
  ]);
  const peerIdsShown = async (): Promise<string[]> => {
    const lines = (await listingCommands()).map(({ path, registeredArguments }) => {
      const needsArgument = registeredArguments.some(({ required }) => required);
      if (needsArgument) expect(argumentOf, `an argument for ${path}`).toHaveProperty([path]);
      return `${path} ${argumentOf[path] ?? ""}`.trim();
    });
    const found: string[] = [];
    for (const line of [...lines, ...otherListings]) {
      const { code, out, err } = await runOnTerminal(line.split(" "), join(folder, "ann"));
      expect(code, `${line}: ${err}`).not.toBe(exitCodes.usage);
      const shown = (out + err).split("\n").filter((text) => /(?<!\/p2p\/)12D3KooW/.test(text));
      found.push(...shown.map((text) => `${line}: ${text}`));
    }
    return found;
  };
  const notes = join(folder, "notes");
  mkdirSync(join(notes, ".git"), { recursive: true });
  expect(await output("ann", "folder add", notes, "--write", pi)).toContain(
    ".git stays on this machine",
  );
  await run("ann", "members tag", pi, "role=cam");
  await run("ann", "council create main --voters", `ann,nas,${pi}`);
  await run("ann", "namespace create @pay --read", pi);
  await run("ann", "namespace create @open --write all");
  await run("ann", "namespace deny @open --yes", pi);
  await run("ann", "lend --when always --to nas --to", pi);
  const expose =
    "service expose wiki --tcp 3999 --http --health http:/ --health-timeout 2s --allow";
  expect(await output("ann", expose, pi, "--allow", "nas")).toContain(`allowed: nas, ${pi}\n`);
  await run(pi, "service expose cam --tcp 3998 --allow all");
  await run(pi, "kv put k v");
  await untilPrints(pi, "council ls", "main");
  await run(pi, "schedule add report --every 6h --council main -- true");
  await untilPrints(pi, "namespace ls", "@pay");
  await run(pi, "namespace join @pay");
  await run(pi, "folder join notes", join(folder, "notes-pi"));
  await run(pi, "sync");
  await run("ann", "service forward --listen 127.0.0.1:0", `cam@${pi}`);
  expect(await peerIdsShown()).toEqual([]);

  expect(await run("ann", "members")).toMatch(/^ann\t.*\nnas\t.*\n李明/);

  await stop(pi);
  const end = daemons.get(pi)!.info.peerId.slice(-8);
  await start("new", ["--name", pi]);
  const ticket = (await run("ann", "invite")).trim();
  const { err: warning } = await attempt("new", "join --set-aside --name", pi, ticket);
  expect(warning).toContain(`the name ${pi} is taken, by ${pi} …${end}`);
  expect(warning).toContain(`coterie members remove ${end}`);
  await expect.poll(async () => (await run("ann", "members")).split(pi).length, soon).toBe(3);
  expect(await output("ann", "members remove", pi)).toContain(`${pi} …${end} (offline)`);

  const removal = await run("ann", "members remove --yes", `${pi} …${end}`);
  expect(await output("ann", "lend")).toContain("(removed)");
  expect(await peerIdsShown()).toEqual([]);
  const [here = [], there = []] = removal
    .split("On the successor")
    .map((part) => (part.match(/^ {4}\S.*/gm) ?? []).flatMap(commandsIn));
  for (const words of here) {
    const { code, err } = await runPiped(words, join(folder, "ann"));
    expect(code, `${words.join(" ")}: ${err}`).toBe(0);
  }
  expect(there.map((words) => words.join(" ")).toSorted()).toEqual([
    "folder join notes DIRECTORY",
    "namespace join @pay",
    "schedule add report --every 6h --council main -- COMMAND",
    "service expose cam --tcp PORT --allow MEMBER",
  ]);
  expect(removal).toContain("cannot see");

  const { client } = daemons.get("ann")!;
  const { peerId } = await daemons.get("new")!.client.request("GET /v1/id");
  const { members } = await client.request("GET /v1/members");
  expect(members.find((each) => each.peerId === peerId)).toMatchObject({
    rank: "admin",
    tags: { role: "cam" },
  });
  for (const line of [
    "council ls",
    "lend",
    "service status wiki",
    "service status cam",
    "namespace show @pay",
  ]) {
    const shown = await output("ann", `--json ${line}`);
    expect(shown, line).toContain(peerId);
  }
  expect((await client.request("GET /v1/services/{name}", { name: "wiki" })).exposed).toMatchObject(
    {
      http: true,
      health: "http:/",
      check: { timeoutMs: 2_000 },
    },
  );

  // The log of a member that has made none of these changes has them too.
  for (const record of [
    /member removed\tname=.*…\w{8}" by=ann/,
    /membership granted\tname="李明's pi" rank=admin tags="role=cam" by=ann/,
    /voters changed\tcouncil=main voters="ann,nas,李明's pi"[^]*voters changed/,
    /access changed\tnamespace=@open who="李明's pi" access=none by=ann[^]*namespace=@open who="李明's pi" access=none/,
  ])
    await untilPrints("nas", "logs", record);
}, 180_000);

/**
 * The life of a keeper, from renting the server to a recovery, with the commands that the guide prints. Every machine but the server is
 * behind a NAT that allows no hole punching.
 */
import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { hostIp } from "../../../../harness/roaming/world.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import { root } from "../../../../harness/daemon-process.ts";
import { soon } from "../../../support/named-daemons.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { createNet, needsRouters, veryPatient } from "../../../roaming/roaming-of-test.ts";
import { serverAndLaptops } from "../../../../harness/roaming/worlds.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";

beforeEach(needsRouters);

const names = ["vps", "ann", "bob", "new"] as const;
type Name = (typeof names)[number];

const guide = readFileSync(join(root, "docs/guides/keepers.md"), "utf8");

/** The commands of each shell block in a section of the guide. */
function blocksOf(heading: string): string[][] {
  const section = guide.split("\n## ").find((text) => text.startsWith(heading))!;
  return Array.from(section.matchAll(/```sh\n(.*?)\n```/gs), ([, text]) => text!.split("\n"));
}

async function machines() {
  const world = serverAndLaptops("server", "home", "cafe", "flat");
  const { wiring } = await createNet(world, "current");
  await wiring.build(world);
  const folder = temporaryFolder();
  const placeOf = (name: Name) => ({
    dataDir: join(folder, name, "data"),
    through: wiring.within(names.indexOf(name)),
  });
  const attempt = (name: Name, words: readonly string[], input = "") =>
    coterie(words, { ...placeOf(name), input, endsWithinMs: 180_000 });
  const run = async (
    name: Name,
    line: string,
    more: string[] = [],
    input = "",
  ): Promise<string> => {
    const { code, out, err } = await attempt(name, [...line.split(" "), ...more], input);
    expect(code, `${name}: ${line}: ${out}${err}`).toBe(0);
    return out.trim();
  };
  const start = async (name: Name): Promise<void> => void (await run(name, "up --detach"));
  const stop = async (name: Name): Promise<void> => void (await run(name, "down"));
  const destroy = async (name: Name): Promise<void> => {
    await stop(name);
    rmSync(join(folder, name), { recursive: true });
  };
  /** Runs a block of the guide, and resolves with the outcome of its last command. All others must succeed. */
  const follow = async (
    name: Name,
    lines: readonly string[],
    { ticket = "", rootKey = "" } = {},
  ) => {
    const outcomes = [];
    for (const line of lines) {
      const [program, ...words] = line
        .split(" ")
        .map((word) => word.replace("TICKET", ticket).replace(/^~/, join(folder, name)));
      expect(outcomes.at(-1)?.code ?? 0, `before ${line}: ${outcomes.at(-1)?.err}`).toBe(0);
      if (program === "coterie") outcomes.push(await attempt(name, words, rootKey));
      else await promisify(execFile)(program!, words);
    }
    return outcomes.at(-1)!;
  };
  for (const name of names) mkdirSync(join(folder, name));
  onTestFinished(async () => {
    await attempt("ann", ["--data-dir", join(folder, "ann", "rehearsal"), "down"]);
    for (const name of names) await attempt(name, ["down"]);
  });
  /** The command line that runs a script with Node on that machine. */
  const script = (name: Name, code: string): [string, string[]] => {
    const [program, ...words] = placeOf(name).through;
    return [program!, [...words, process.execPath, "-e", code]];
  };
  const notesOf = (name: Name): string => join(folder, name, "notes");
  const serverIp = hostIp(world, world.members[0]!.at);
  return { attempt, destroy, follow, notesOf, run, script, serverIp, start, stop };
}

async function expectForward({ run, script }: Awaited<ReturnType<typeof machines>>): Promise<void> {
  const serve = `http.createServer((_, out) => out.end("from ann")).listen(3000, "127.0.0.1", console.log);
    process.stdin.resume().on("end", process.exit);`;
  const server = spawn(...script("ann", serve));
  onTestFinished(() => void server.kill());
  await once(server.stdout, "data");
  await run("ann", "service expose site --tcp 3000 --allow bob");
  await run("bob", "service forward site --listen 127.0.0.1:8080");
  const request = `fetch("http://127.0.0.1:8080").then((r) => r.text(), String).then(console.log)`;
  const page = async () => (await promisify(execFile)(...script("bob", request))).stdout;
  await expect.poll(page, soon).toBe("from ann\n");
  expect(await run("bob", "ping ann -c 1")).toMatch(/(via|through) vps/);
}

test(
  "the guide works for one laptop and for two, and the root key recovers their folder",
  veryPatient,
  async () => {
    const all = await machines();
    const { attempt, destroy, follow, notesOf, run, serverIp, start, stop } = all;
    const [ofAnn, ofBob, ofNew] = [notesOf("ann"), notesOf("bob"), notesOf("new")];
    const sync = async (name: Name): Promise<void> =>
      expect(await run(name, "sync --timeout 2m")).toMatch(/folder notes.* on vps/);
    const handOver = async (from: Name, to: Name): Promise<void> => {
      await sync(from);
      await stop(from);
      await start(to);
      await sync(to);
    };

    const [invite, joinServer, ping, joinLaptop] = blocksOf("Set up a server");
    const [keepFolder, _movePublicKeys, upload, joinFolder, keepNamespace] =
      blocksOf("Keep a folder");
    const [inviteRecovery, recover, cleanUp] = blocksOf("Rehearse a recovery");
    const succeed = async (...step: Parameters<typeof follow>): Promise<string> => {
      const { code, out, err } = await follow(...step);
      expect(code, `${step[1].join("; ")}: ${out}${err}`).toBe(0);
      return out.trim();
    };

    // The server cannot dial the laptop that invites it, so the laptop dials the server.
    await run("ann", "up --detach --name ann");
    const rootKey = await run("ann", "network root-key --keep");
    const waiting = await follow("vps", joinServer!, { ticket: await succeed("ann", invite!) });
    expect(waiting.code).toBe(5);
    const { peerId } = JSON.parse(await run("vps", "--json id")) as { peerId: string };
    const dial = ping![0]!.replace("PEER_ID", peerId).replace("203.0.113.7", serverIp);
    expect(waiting.err).toContain(dial);
    for (const words of [["status"], ["status", "--check"], ["doctor"]])
      expect((await attempt("vps", words)).out).toContain(dial);
    await succeed("ann", [dial]);
    await expect.poll(() => run("ann", "members"), soon).toMatch(/vps/);

    const large = randomBytes(40_000_000);
    const first = { "照片/大文件.raw": large, "笔记/计划.md": "第一版\n", 旧: "x", empty: "" };
    write(ofAnn, { ...first, "one.bin": "\0first", "two.bin": "\0first" });
    expect(await succeed("ann", [...keepFolder!, ...upload!])).toContain(
      "folder notes: sealed on vps",
    );

    // The rehearsal, on the only laptop. Its own daemon is down, so the keeper is the only source.
    const live = treeOf(ofAnn);
    const recovery = await succeed("vps", inviteRecovery!);
    await stop("ann");
    await succeed("ann", recover!, { ticket: recovery, rootKey });
    expect(treeOf(`${ofAnn}-recovered`)).toEqual(live);
    await succeed("ann", cleanUp!, { rootKey });
    rmSync(`${ofAnn}-recovered`, { recursive: true });
    await sync("ann");
    expect(treeOf(ofAnn)).toEqual(live);

    // The second laptop joins, although the two are never awake together.
    const invitation = await run("ann", "invite");
    await sync("ann");
    await stop("ann");
    expect((await follow("bob", joinLaptop!, { ticket: invitation })).code).toBe(5);
    await stop("bob");
    await start("ann");
    await sync("ann");
    await stop("ann");
    await start("bob");
    await succeed("bob", joinFolder!);
    await handOver("bob", "ann");
    expect(treeOf(ofBob)).toEqual(treeOf(ofAnn));
    await succeed("ann", keepNamespace!);
    await run("ann", "kv put -n @pay rent 900");
    await handOver("ann", "bob");
    await run("bob", "namespace join @pay");
    await sync("bob");
    expect(await run("bob", "kv get -n @pay rent")).toBe("900");

    write(ofBob, { "笔记/计划.md": "第二版\n", "one.bin": "\0bob's, which loses" });
    renameSync(join(ofBob, "照片"), join(ofBob, "相册"));
    rmSync(join(ofBob, "旧"));
    await sync("bob");
    write(ofAnn, { "one.bin": "\0ann's, which wins" });
    await handOver("bob", "ann");
    await handOver("ann", "bob");
    await handOver("bob", "ann");
    const copy = Object.keys(treeOf(ofAnn)).find((path) => path.includes("conflict"))!;
    const expected = {
      笔记: "/",
      "笔记/计划.md": "第二版\n",
      相册: "/",
      "相册/大文件.raw": expect.any(String),
      empty: "",
      "one.bin": "\0ann's, which wins",
      [copy]: "\0bob's, which loses",
      "two.bin": "\0first",
    };
    expect([treeOf(ofAnn), treeOf(ofBob)]).toEqual([expected, expected]);

    await start("bob");
    await expectForward(all);
    await stop("bob");

    // Only its author makes a copy of a losing version, and this one never returns.
    write(ofAnn, { "two.bin": "\0ann's, which loses" });
    await sync("ann");
    await destroy("ann");
    write(ofBob, { "two.bin": "\0bob's, which wins" });
    await start("bob");
    await sync("bob");
    const confirmed = treeOf(ofBob);
    expect(confirmed).toEqual({ ...expected, "two.bin": "\0bob's, which wins" });
    await destroy("bob");

    const ticket = await run("vps", "invite --recovery");
    await run("new", `up --detach --join ${ticket} --root-key`, [], rootKey);
    await run("new", "keeper recover notes --root-key", [], rootKey);
    await run("new", "folder join notes", [ofNew]);
    await expect.poll(() => treeOf(ofNew), soon).toEqual(confirmed);
    expect(readFileSync(join(ofNew, "相册", "大文件.raw")).equals(large)).toBe(true);

    const two = join(ofNew, "two.bin");
    const history = await run("new", "folder history", [two]);
    const [, id] = /^(\w{8})\s+ann\s.*loses a conflict/m.exec(history) ?? [];
    expect(id, history).toBeDefined();
    await run("new", `folder restore --id ${id}`, [two]);
    expect(readFileSync(two, "utf8")).toBe("\0ann's, which loses");
    await sync("new");
    expect(await run("new", "keeper verify notes")).toContain("intact");
  },
);

/** Each command that writes a user's file, run by an ordinary user, on each kind of disk. */
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { describe, expect, test, type TestContext } from "vitest";
import { coterie, type Outcome } from "../../../harness/coterie-command.ts";
import { connected, joining } from "../../../harness/daemon-pair.ts";
import { soon, treeOf, write } from "../../../harness/folder-of-test.ts";
import { daemonOfTest } from "../../support/daemon-of-test.ts";
import { filesWith, readAll } from "../../support/search-files.ts";
import { needsProgram } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { type DiskKind, diskKinds, mountDisk, user } from "./mounts.ts";
import { plainTree, writers } from "./writers.ts";

const MiB = 2 ** 20;
const patient = { timeout: 600_000 };

/** Ann has the content, and bob has no copy of her shares. */
async function group(kind: DiskKind, context: TestContext) {
  for (const program of ["bindfs", "mkfs.exfat", "mount.exfat-fuse"])
    needsProgram(context, program);
  const home = temporaryFolder();
  fs.chmodSync(home, 0o755);
  fs.chownSync(home, user, user);
  const disk = await mountDisk(kind, home);
  const start = (name: string, words: string[] = []) =>
    daemonOfTest({ ...disk, dataDir: join(home, name), words: ["--name", name, ...words] });
  const ann = await start("ann");
  const bob = await start("bob", await joining(ann));
  await connected(ann, bob);
  const recipient = await identityToRecipient(await generateIdentity());
  const attempt = (name: string, line: string): Promise<Outcome> => {
    const [command = "", output] = line.replaceAll("@/", `${disk.path}/`).split(" > ");
    const redirect = output === undefined ? [] : ["sh", "-c", 'exec "$@" > "$0"', output];
    return coterie(command.replace("KEY", recipient).split(" "), {
      through: [...disk.through, ...redirect],
      dataDir: join(home, name),
      env: { HOME: home },
      endsWithinMs: 120_000,
    });
  };
  const run = async (name: string, line: string): Promise<void> => {
    const { code, err } = await attempt(name, line);
    expect(code, `${line}: ${err}`).toBe(0);
  };
  const share = async (name: string): Promise<void> => {
    await run("ann", `share add --copies 1..1 ./${name}`);
    await expect.poll(async () => (await attempt("bob", "share ls")).out, soon).toContain(name);
  };
  const onDisk = (path: string): string => join(disk.seen, path);
  const partials = (): string[] =>
    fs.readdirSync(disk.seen).filter((name) => /partial~$|\.tmp$/.test(name));
  return { home, disk, ann, bob, start, attempt, run, share, onDisk, partials };
}

const awkward = { "notes 10:30.txt": "colon", "at 9:15/inside": "below", same: "1", Same: "2" };

/** Each file is on the disk with its own content, or is named with the reason. Of two names that differ in case, one is there. */
function expectAccounted(source: string, target: string, said: string): void {
  const [wanted, found] = [treeOf(source), treeOf(target)];
  expect(wanted).toMatchObject(found);
  const twin = "same" in found ? "Same" : "same";
  const lacking = Object.keys(wanted).filter((path) => !(path in found));
  expect(lacking.toSorted()).toEqual(
    ["at 9:15", "at 9:15/inside", "link", "notes 10:30.txt", twin].toSorted(),
  );
  expectReasons(said);
  expect(said).toContain(twin);
}

function expectReasons(said: string): void {
  expect(said).toMatch(/notes 10:30\.txt[^;\n]*does not allow (?:":"|its name)/);
  expect(said).toMatch(/at 9:15[^;\n]*does not allow (?:":"|its name)/);
  expect(said).toMatch(/[sS]ame[^;\n]*case/);
  expect(said).toMatch(/link[^;\n]*symbolic links/);
}

describe.for(diskKinds)("on $name", (kind) => {
  test("each command writes its file, or refuses to expose a secret", patient, async (context) => {
    const { home, disk, attempt, run, onDisk, partials } = await group(kind, context);
    write(home, {
      "plain/a": "one",
      "plain/sub/照片": "two",
      note: "a note",
      "scenario.toml": 'nodes = 1\n[[step]]\nexec = "kv put a b"\n',
    });
    disk.shell("mkdir closed media/disk/backups; umask 77; printf SECRET > closed/key");
    for (const line of [
      ...["plain", "note", "closed"].map((name) => `share add ./${name}`),
      "namespace create @pay",
      "kv put key PUBLIC",
      "kv put -n @pay key SECRET",
      "doc edit doc ./note",
      "doc edit -n @pay doc ./closed/key",
      "lend --to ann --unsandboxed ann --when always",
      "backup ./node.backup",
    ])
      await run("ann", line);

    for (const { line, tree, text, has, isSecret, isNode } of writers) {
      const path = onDisk(/@\/(\S+)/.exec(line)![1]!);
      const before = treeOf(disk.seen);
      const { code, err } = await attempt("ann", line);
      const isExposed = kind.isOpen && (isSecret ?? isNode);
      if (isExposed || (isNode && kind.isExfat)) {
        expect.soft(code, line).toBe(1);
        expect
          .soft(err, line)
          .toMatch(isExposed ? /other users.*another/s : /hard links.*another/s);
        const made = line.includes(">") ? { [path.slice(disk.seen.length + 1)]: "" } : {};
        expect.soft(treeOf(disk.seen), line).toEqual({ ...before, ...made });
        continue;
      }
      expect.soft(code, `${line}: ${err}`).toBe(0);
      if (code !== 0) continue;
      if (tree) expect.soft(treeOf(path), line).toEqual(tree);
      if (text) expect.soft(fs.readFileSync(path, "latin1").includes(text), line).toBe(true);
      if (has) expect.soft(fs.readdirSync(path, { recursive: true }).join(), line).toContain(has);
    }
    expect(filesWith("SECRET", readAll(disk.seen)).length > 0).toBe(!kind.isOpen);
    expect(partials()).toEqual([]);

    for (const line of ["kv get -n @pay key -o ./value", "kv export -n @pay ./pay.jsonl"]) {
      await run("ann", line);
      expect(fs.statSync(join(home, line.split(" ").at(-1)!)).mode & 0o077, line).toBe(0);
    }

    // A file that exists is replaced with its mode, which the disk may refuse to set.
    write(home, { note: "a note and more" });
    await run("ann", "doc edit doc ./note");
    await run("ann", "doc edit doc @/edited");
    expect(fs.readFileSync(onDisk("edited"), "utf8")).toBe("a note and more");
  });

  test("what the disk cannot hold is named, and the rest is written", patient, async (context) => {
    const { home, attempt, run, share, onDisk, partials } = await group(kind, context);
    const source = join(home, "talks");
    write(source, { ...awkward, video: randomBytes(2 * MiB) });
    fs.symlinkSync("video", join(source, "link"));
    await share("talks");
    for (const name of ["ann", "bob"]) {
      const { code, err } = await attempt(name, `share get talks -o @/${name}`);
      if (!kind.isExfat) {
        expect([code, treeOf(onDisk(name))], err).toEqual([0, treeOf(source)]);
        continue;
      }
      expect([code, fs.existsSync(onDisk(name))]).toEqual([1, false]);
      expectReasons(err);
      expect(err).toContain("--partial");
      const rest = await attempt(name, `share get talks -o @/${name} --partial`);
      expect(rest.code, rest.err).toBe(5);
      expectAccounted(source, onDisk(name), rest.err);
    }
    expect(partials()).toEqual([]);

    await run("ann", "lend --to ann --unsandboxed ann --when always");
    const job = await attempt("ann", "run --in ./talks --out @/out -- cp -RP talks/. .");
    if (kind.isExfat) expectReasons(job.err);
    else expect(treeOf(onDisk("out"))).toEqual(treeOf(source));
    expect(job.code === 0, job.err).toBe(!kind.isExfat);
    if (!kind.isExfat) return;

    write(home, { "linked/a": "one" });
    fs.symlinkSync("a", join(home, "linked/link"));
    await share("linked");
    const skipped = await attempt("bob", "share get linked -o @/linked --links skip");
    expect([skipped.code, treeOf(onDisk("linked"))]).toEqual([5, { a: "one" }]);
    expect(skipped.err).toMatch(/link.*symbolic links/);
    const linking = await attempt("ann", "run --in ./linked --out @/out -- cp -RP linked/. .");
    expect([linking.code, treeOf(onDisk("out"))]).toEqual([1, { a: "one" }]);
    expect(linking.err).toMatch(/link.*symbolic links/);

    write(home, { "inputs/a": "", "inputs/A": "" });
    const twins = await attempt("ann", "run --each ./inputs --out @/twins -- cp {} {}.out");
    expect(twins.code, twins.err).not.toBe(0);
    expect(twins.err).toMatch(/\.out.*case/);
    for (const line of ["share get talks -o", "share export talks", "backup --recipient KEY"])
      expect((await attempt("ann", `${line} @/a:b`)).err, line).toContain('does not allow ":"');
  });

  test("a download resumes after a crash, and after a file too large", patient, async (context) => {
    const { home, disk, ann, bob, start, attempt, run, share, onDisk, partials } = await group(
      kind,
      context,
    );
    write(home, { "films/a": randomBytes(12 * MiB), "films/b": randomBytes(20 * MiB) });
    await share("films");
    await run("ann", "config set files.uploadRate 2MiB");
    await run("ann", "config reload");
    const interrupted = attempt("bob", "share get films -o @/films");
    const arrived = (): number =>
      fs.statSync(onDisk(`${partials()[0]}/content/a`), { throwIfNoEntry: false })?.size ?? 0;
    await expect.poll(arrived, soon).toBeGreaterThan(4 * MiB);
    await bob.kill();
    expect.soft((await interrupted).err).toContain(partials()[0]);
    await run("ann", "config unset files.uploadRate");
    await run("ann", "config reload");
    const restarted = await start("bob");
    const { client, pid } = restarted;
    await connected(ann, restarted);

    // The limit gives the error that FAT32 gives at 4 GiB.
    const limit = (bytes: number | string) => disk.shell(`prlimit --pid=${pid} --fsize=${bytes}:`);
    limit(16 * MiB);
    const { err } = await attempt("bob", "share get films -o @/films");
    expect(err).toMatch(/"b": .*too large.*--partial/s);
    const { counters } = await client.request("GET /v1/status");
    expect(counters["files.bytes_in"]).toBeLessThan(30 * MiB);
    const rest = await attempt("bob", "share get films -o @/most --partial");
    const { b: _tooLarge, ...most } = treeOf(join(home, "films"));
    expect([rest.code, treeOf(onDisk("most"))], rest.err).toEqual([5, most]);
    limit("unlimited");
    await run("bob", "share get films -o @/films");
    expect([treeOf(onDisk("films")), partials()]).toEqual([treeOf(join(home, "films")), []]);
  });

  test("a folder is joined, updated and restored", patient, async (context) => {
    const { home, disk, bob, attempt, run, onDisk } = await group(kind, context);
    const source = join(home, "notes");
    disk.shell(`mkdir -p notes/sub; printf one > notes/a; printf two > notes/sub/照片`);
    await run("ann", "folder add ./notes");
    await expect.poll(async () => (await attempt("bob", "folder ls")).out, soon).toContain("notes");
    await run("bob", "folder join notes @/notes");
    const copy = () => treeOf(onDisk("notes"));
    await expect.poll(copy, soon).toEqual(plainTree);
    disk.shell("printf new > notes/a; chmod 700 notes/sub; mv notes/sub/照片 notes/sub/b");
    await expect.poll(copy, soon).toEqual({ a: "new", sub: "/", "sub/b": "two" });
    disk.shell("rm notes/a");
    await expect.poll(copy, soon).not.toHaveProperty("a");
    await run("bob", "folder restore @/notes/a");
    await expect.poll(() => treeOf(source), soon).toEqual({ a: "new", sub: "/", "sub/b": "two" });
    await run("bob", "folder status --wait");

    write(source, awkward);
    fs.symlinkSync("a", join(source, "link"));
    await run("ann", "folder status --wait");
    if (!kind.isExfat) return expect.poll(copy, soon).toEqual(treeOf(source));
    const status = async () => (await attempt("bob", "folder status --wait --all")).out;
    await expect.poll(status, soon).toMatch(/notes 10:30\.txt/);
    await expect.poll(() => Object.keys(copy()).join(), soon).toMatch(/same/i);
    const { code, out } = await attempt("bob", "folder status --wait --all");
    expect(code).toBe(5);
    expectAccounted(source, onDisk("notes"), out);
    expect(bob.log().filter(({ level }) => level === "error")).toEqual([]);
  });
});

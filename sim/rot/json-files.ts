/**
 * Damages the small files of a member one at a time (small-files.ts), and then starts and uses the node. Its user does what the message
 * says, and puts a good copy back. Nothing may be lost by then, here or on the other member.
 */
import fs from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { toCoterieError } from "../../src/core/errors.ts";
import { writePrevious } from "../../src/daemon/replace-node.ts";
import { dataDirPaths } from "../../src/host/data-dir/data-dir.ts";
import { hasPassphrase, setPassphrase, unlock } from "../../src/host/data-dir/passphrase.ts";
import { Prng } from "../engine/prng.ts";
import { Findings } from "../folders/findings.ts";
import type { StoryResult } from "../folders/restores.ts";
import { type Damage, damages, type Moment, moments } from "./damage.ts";
import { RealNode } from "./real-node.ts";
import { damageFile } from "./small-file-damage.ts";
import { pathsOf, setUpCommands, type SmallFile, smallFiles } from "./small-files.ts";

const rounds = 2;
/** A folder makes each start slow, so a story has one only if it damages one of these. */
const concernFolders = ["folders.json", "config.toml", "notices.json", "receipts.json"];
const passphrase = "correct horse";
const notes = "first line\nsecond line\nthird line\n";

type Victim = SmallFile & { readonly name: string; readonly path: string };

export async function simulateJsonRot(seed: number): Promise<StoryResult> {
  const directory = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "coterie-rot-")));
  const story = new SmallFileStory(new Prng(seed).fork("small files"), directory);
  try {
    await story.play();
  } finally {
    await Promise.all([story.ann.stop(), story.bob.stop()]);
    fs.rmSync(directory, { recursive: true, force: true });
  }
  return { violations: [...story.findings.violations], happened: story.findings.happened };
}

class SmallFileStory {
  readonly findings = new Findings();
  readonly ann: RealNode;
  readonly bob: RealNode;
  readonly #prng: Prng;
  readonly #directory: string;
  /** What the folder holds, by name. */
  readonly #photos = new Map([["猫.jpg", "a cat"]]);
  #peerId = "";
  #round = 0;
  #hasFolder = false;

  constructor(prng: Prng, directory: string) {
    this.#prng = prng;
    this.#directory = directory;
    this.ann = new RealNode(join(directory, "ann"));
    this.bob = new RealNode(join(directory, "bob"));
  }

  async play(): Promise<void> {
    const prng = this.#prng;
    const names = prng.some(Object.keys(smallFiles), rounds);
    const plan = names.map((name) => [name, prng.pick(damages), prng.pick(moments)] as const);
    this.#hasFolder = names.some((name) => concernFolders.includes(name));
    await this.#setUp(names);
    for (const [name, damage, moment] of plan) {
      await this.#damageAndUse(name, damage, moment);
      if (this.findings.violations.size > 0) return;
      this.#round++;
    }
    await this.#checkData();
  }

  async #setUp(names: readonly string[]): Promise<void> {
    const { ann, bob } = this;
    for (const name of ["ann-photos", "bob-photos", "backups"]) fs.mkdirSync(this.#at(name));
    for (const [name, text] of this.#photos) fs.writeFileSync(this.#at("ann-photos", name), text);
    fs.writeFileSync(this.#at("报告"), "the report");
    fs.writeFileSync(this.#at("notes.txt"), notes);
    await ann.start();
    this.#peerId = ann.open.info.peerId;
    const { ticket } = JSON.parse(await ann.run("invite --json")) as { ticket: string };
    await bob.start(ticket);
    for (const words of setUpCommands(this.#directory)) await ann.run(...words);
    await ann.open.put("default", "greeting", "hello");
    await ann.open.put("default", "greeting", "hello again");
    if (names.includes("edits")) await ann.run("doc edit notes", this.#at("notes.txt"));
    if (this.#hasFolder) await ann.run("folder add --name photos", this.#at("ann-photos"));
    await ann.run("sync -n default --timeout 60s");
    if (this.#hasFolder) {
      await bob.run("sync --timeout 60s");
      await bob.run("folder join photos", this.#at("bob-photos"));
      await ann.run("sync --folder photos --timeout 60s");
    }
    await ann.stop();
    const paths = dataDirPaths(ann.dataDir);
    await writePrevious(paths.joined, { left: { name: "old", keptIn: "old" }, keys: "set-aside" });
    if (names.includes("passphrase.key")) await setPassphrase(paths, passphrase);
    await ann.start();
  }

  async #damageAndUse(name: string, damage: Damage, moment: Moment): Promise<void> {
    const { ann } = this;
    if (moment === "after a clean stop") await ann.stop();
    else if (moment === "after a crash") await this.#crash();
    const path = this.#prng.pick(pathsOf(ann, name));
    const victim = { ...smallFiles[name]!, name, path };
    // Some caches exist only while the node runs, or only after a clean stop.
    if (!fs.existsSync(path)) return moment === "while running" ? undefined : ann.start();
    const good = fs.readFileSync(path);
    {
      using _ = damageFile(path, damage, this.#drawOffset(good), this.#prng);
      this.findings.count(`damaged ${name}`);
      this.findings.count(`small files with a ${damage} ${moment}`);
      if (moment === "while running") {
        await this.#checkNamed(victim);
        await ann.stop();
      }
      if (await this.#start(victim)) await this.#use(victim);
      await ann.stop();
    }
    if (victim.role !== "cache") fs.writeFileSync(path, good, { mode: 0o600 });
    await ann.start();
    // Damage to the notices leaves a notice of its own, until the user clears it as it says.
    if (name === "notices.json") await ann.attempt("dismiss notices.json");
  }

  /** A node cannot be killed within a process. Its small files differ from those after a crash only by what a stop writes. */
  async #crash(): Promise<void> {
    const { losses, lockPid } = dataDirPaths(this.ann.dataDir);
    const pid = fs.readFileSync(lockPid);
    await this.ann.stop();
    fs.rmSync(losses, { force: true });
    fs.writeFileSync(lockPid, pid);
  }

  /** Prefers digits and letters, where a flipped bit tends to leave a valid file. No address changes, which a node might then dial. */
  #drawOffset(bytes: Buffer): number {
    const text = bytes
      .toString("latin1")
      .replaceAll(/^#.*|\/(?:ip[46]|dns\w*)\/[^"]*/gm, (found) => " ".repeat(found.length));
    const pattern = this.#prng.pick([/\d/g, /\w/g, /\S/g]);
    const found = [...text.matchAll(pattern)].map(({ index }) => index);
    return found.length > 0 ? this.#prng.pick(found) : 0;
  }

  /** Resolves with false if the start was refused. */
  async #start({ name, path, role }: Victim): Promise<boolean> {
    const paths = dataDirPaths(this.ann.dataDir);
    try {
      if (name === "passphrase.key" && hasPassphrase(paths)) await unlock(paths, passphrase);
      await this.ann.start();
    } catch (thrown) {
      const { code, message, hint } = toCoterieError(thrown);
      if (role !== "essential") this.#fail("stalled", `${name} prevents a start: ${message}`);
      else if (code === "INTERNAL" || !message.includes(path) || hint === undefined)
        this.#fail("unrepaired", `the start does not say what to do about ${name}: ${message}`);
      this.findings.count("starts that were refused");
      return false;
    }
    if (role === "essential") this.#fail("trusted", `the node has started with a damaged ${name}`);
    return role !== "essential";
  }

  /** Status names a file that the node cannot rebuild, and no backup takes it in. It does not blame any other. */
  async #checkNamed({ name, path, role }: Victim): Promise<void> {
    const { code, out, err } = await this.ann.attempt("status --check");
    const status = (out + err).replaceAll(/\s+/g, " ");
    if (role === "cache" || role === "record") {
      if (status.includes("is damaged: its content") && !status.includes(basename(path)))
        this.#fail("stalled", `damage to ${name} is blamed on another file: ${status}`);
      return;
    }
    if (code === 0 || !status.includes(name))
      this.#fail("unrepaired", `status does not name ${name}`);
    if (name === "root.key" || name === "joined.json") return; // They are not in backups.
    const backup = await this.ann.attempt("backup --to", this.#at("backups"));
    if (backup.code === 0) this.#fail("trusted", `a backup with a damaged ${name} is called valid`);
    else if (!backup.err.includes(name)) this.#fail("unrepaired", `backup says: ${backup.err}`);
  }

  async #use(victim: Victim): Promise<void> {
    const { ann } = this;
    const { name, path, role, change } = victim;
    await this.#checkNamed(victim);
    await this.#checkViews(name);
    if (role === "lasting" && change !== undefined) {
      const { ino } = fs.statSync(path);
      await ann.attempt(...change(this.#round, this.#directory));
      if (fs.statSync(path).ino !== ino) this.#fail("spread", `a damaged ${name} was overwritten`);
    }
    if (name === "edits") await this.#exchangeNotes(path);
    if (this.#hasFolder && name !== "folders.json") {
      const photo = `photo ${this.#round}`;
      this.#photos.set(photo, `taken in round ${this.#round}`);
      fs.writeFileSync(this.#at("ann-photos", photo), this.#photos.get(photo)!);
    }
    await ann.open.put("default", `round ${this.#round}`, "written");
    const what = name === "folders.json" ? "-n default " : "";
    const { code, out, err } = await ann.attempt(`sync ${what}--timeout 60s`);
    if (code !== 0) this.#fail("stalled", `no sync with a damaged ${name}: ${out}${err}`);
    // The pair is connected by now, so a slow dial cannot pass for a refusal.
    if (name === "folders.json" && (await ann.attempt("sync --timeout 3s")).code === 0)
      this.#fail("trusted", "sync confirms a node that cannot read its list of folders");
  }

  /** A damaged record stops the exchanges of its own file, and of no other. */
  async #exchangeNotes(record: string): Promise<void> {
    const own = await this.ann.attempt("doc edit notes", this.#at("notes.txt"));
    if (own.code !== 0 && !own.err.replaceAll(/\s+/g, "").includes(basename(record)))
      this.#fail("unrepaired", `doc edit does not name its record: ${own.err}`);
    if ((await this.ann.run("doc get notes")).trim() !== notes.trim())
      this.#fail("spread", "a damaged record has changed its document");
    fs.writeFileSync(this.#at("other.txt"), "other");
    const other = await this.ann.attempt("doc edit other", this.#at("other.txt"));
    if (other.code !== 0) this.#fail("stalled", `another doc edit fails: ${other.err}`);
  }

  async #checkViews(except?: string): Promise<void> {
    if (this.ann.open.info.peerId !== this.#peerId) this.#fail("trusted", "it is another node");
    for (const [name, { view }] of Object.entries(smallFiles)) {
      if (view === undefined || name === except) continue;
      if (name === "folders.json" && !this.#hasFolder) continue;
      const { out } = await this.ann.attempt(`${view.line} --json`);
      if (!out.includes(view.shows)) this.#fail("stalled", `${view.line} lacks ${view.shows}`);
    }
  }

  async #checkData(): Promise<void> {
    const { ann, bob } = this;
    await this.#checkViews();
    await ann.run("sync --timeout 60s");
    const { code, out, err } = await ann.attempt("status --check");
    if (code !== 0) this.#fail("unrepaired", `the node stays unhealthy: ${out}${err}`);
    const expect = (what: string, found: string, wanted: string): void => {
      if (!found.includes(wanted)) this.#fail("spread", `${what} has become ${found}`);
    };
    for (const folder of this.#hasFolder ? ["ann-photos", "bob-photos"] : []) {
      for (const [name, text] of this.#photos) {
        const path = this.#at(folder, name);
        expect(path, fs.existsSync(path) ? fs.readFileSync(path, "utf8") : "absent", text);
      }
    }
    for (const node of [ann, bob]) {
      expect("a key", await node.run("kv get greeting"), "hello again");
      expect("a share", await node.run("share cat 报告"), "the report");
    }
    expect("the history", await ann.run("kv history greeting --json"), '"hello"');
  }

  #at(...names: string[]): string {
    return join(this.#directory, ...names);
  }

  #fail(rule: string, what: string): void {
    this.findings.violations.add(`${rule}: ${what}`);
  }
}

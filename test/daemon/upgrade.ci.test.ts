/** Upgrades of real daemons, by the commands of docs/guides/upgrading.md as they stand there. */
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { plainEnvironment, root } from "../../harness/daemon-process.ts";
import { installCopy } from "../support/installed-copy.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const guide = readFileSync(join(root, "docs/guides/upgrading.md"), "utf8");
const blocks = [...guide.matchAll(/^```sh\n(.*?)^```/gms)].map(([, text = ""]) => text);

type Outcome = { readonly code: number; readonly out: string; readonly err: string };

/** Also ends a daemon that does not answer yet. */
const stop = 'coterie down --now || kill -9 "$(cat .local/share/coterie/lock.pid)"';

/** A machine with a home folder, and the program installed for it. `ssh NAME` reaches the others beside it. */
class Machine {
  readonly name: string;
  readonly #home: string;
  #isRunning = false;

  constructor(folder: string, name: string) {
    this.name = name;
    this.#home = join(folder, name);
    mkdirSync(this.#home);
    this.install({ version: "90.1.0" });
  }

  install(difference: Parameters<typeof installCopy>[1]): void {
    installCopy(join(this.#home, "program"), difference);
  }

  /** Runs lines of a shell. */
  run(script: string): Promise<Outcome> {
    const prelude = [
      `coterie() { "${process.execPath}" "$HOME/program/bin/coterie.js" "$@"; }`,
      `ssh() { HOME="${this.#home}/../$1"; shift; "$@"; }`,
    ];
    const env = {
      ...plainEnvironment(),
      HOME: this.#home,
      COTERIE_NETWORK_LISTEN: "/ip4/127.0.0.1/tcp/0",
      COTERIE_NETWORK_MDNS: "false",
    };
    return new Promise((resolve) => {
      const words = ["-ec", [...prelude, script].join("\n")];
      execFile("sh", words, { cwd: this.#home, env, timeout: 90_000 }, (error, out, err) =>
        resolve({ code: error === null ? 0 : Number(error.code), out, err }),
      );
    });
  }

  async runWell(script: string): Promise<string> {
    const { code, out, err } = await this.run(script);
    expect({ script, code, err: code === 0 ? "" : err + out }).toEqual({
      script,
      code: 0,
      err: "",
    });
    return out;
  }

  async up(words = ""): Promise<void> {
    if (!this.#isRunning) onTestFinished(async () => void (await this.run(stop)));
    this.#isRunning = true;
    await this.runWell(`coterie up --detach --name ${this.name} ${words}`);
  }
}

test("a group is upgraded one by one; a member with another protocol is named, and not healthy", async () => {
  const folder = temporaryFolder();
  const [ann, bob] = [new Machine(folder, "ann"), new Machine(folder, "bob")];
  await ann.up();
  const ticket = (await ann.runWell("coterie invite")).trim();
  await bob.up(`--join ${ticket}`);
  await expect
    .poll(() => ann.run("coterie status --check"), { interval: 500, timeout: 60_000 })
    .toMatchObject({ out: expect.stringMatching(/^Both members agree\./), err: "" });
  await ann.runWell(blocks[0]!);
  await ann.runWell("coterie kv put before upgrade");

  for (const machine of [ann, bob]) machine.install({ version: "90.2.0" });
  const said = await ann.runWell(blocks[1]!);
  expect(said).toMatch(
    /^ann: 90\.1\.0 -> 90\.2\.0, healthy after .* m?s\nbob: 90\.1\.0 -> 90\.2\.0, healthy after .* m?s\n$/,
  );
  expect(await bob.runWell("coterie kv get before")).toBe("upgrade\n");

  bob.install({ version: "90.3.0", protocol: "2.0.0" });
  let late: Outcome | undefined;
  for (const timeout of ["5s", "10s", "30s"]) {
    late = await bob.run(`coterie restart --wait-healthy --timeout ${timeout}`);
    if (late.err.includes("not healthy")) break; // else this machine is slow, and it was not even ready
  }
  expect(late).toMatchObject({
    code: 4,
    err: expect.stringMatching(
      /runs version 90\.3\.0, but is not healthy after .*: Ann runs a version that cannot/,
    ),
  });
  const { members } = JSON.parse(await ann.runWell("coterie members --json")) as {
    members: { name: string; protocol: string }[];
  };
  expect(members.find(({ name }) => name === "bob")).toMatchObject({ protocol: "2.0.0" });
  expect((await ann.run("coterie doctor")).out).toMatch(/^fail\tversions\tbob runs a version/m);
});

test("a store of a newer version is refused by the older one, and moves to it in a backup", async () => {
  const ann = new Machine(temporaryFolder(), "ann");
  ann.install({ version: "90.2.0", schema: 99 });
  await ann.up();
  await ann.runWell("coterie kv put written by-the-newer");
  const [stopping = "", restoring = ""] = blocks[2]!.split(/^# install the other version\n/m);

  await ann.runWell("coterie backup moving.backup");
  ann.install({ version: "90.1.0" });
  const refused = await ann.run("coterie restart");
  expect(refused).toMatchObject({ code: 1, out: "" });
  expect(refused.err).toContain("the store has schema version 99");

  ann.install({ version: "90.2.0", schema: 99 });
  await ann.up();
  await ann.runWell(stopping);
  ann.install({ version: "90.1.0" });
  await ann.runWell(restoring);
  expect(await ann.runWell("coterie kv get written")).toBe("by-the-newer\n");
});

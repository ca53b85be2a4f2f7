/**
 * Runs every command and program of README.md and the introductory guides as written, in a folder and with data directories of its own.
 * Only these things are different: `coterie` is the program of this checkout, placeholders get real values, the npm scripts are run
 * by what they stand for, and traffic stays on this machine.
 */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test } from "vitest";
import { plainEnvironment, program, root, until } from "../harness/daemon-process.ts";
import { temporaryFolder } from "./support/temporary-folder.ts";
import { needsUnix } from "./support/skipping.ts";
import { bySuite, slowTest } from "../harness/suite.ts";

type Scripts = Readonly<Record<string, string>>;
const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
  scripts: Scripts;
};

/** The commands of each fenced `sh` block, without comments. */
function blocksOf(markdown: string): string[][] {
  return [...markdown.matchAll(/^```sh\n(.*?)^```/gms)].map(([, text = ""]) =>
    text
      .split("\n")
      .map((line) => line.replace(/\s+#.*$/, "").trim())
      .filter((line) => line !== ""),
  );
}

/** The command that `npm run NAME` stands for. */
const scriptOf = (name: string): string =>
  (scripts[name] ?? expect.fail(`There is no script ${name}`)).replace(
    "node bin/coterie.js",
    "npx coterie",
  );

/** These change the user's system. Their own tests run them with another home. */
const systemCommands = ["npx coterie autostart on"];

/** Commands that go on until they are stopped, with what makes them say something. */
const endless: readonly { readonly begins: string; readonly nudge?: string }[] = [
  { begins: "npx coterie kv watch --prefix jobs/", nudge: "npx coterie kv put jobs/1 done" },
  { begins: "npx coterie event subscribe news", nudge: "npx coterie event publish news extra" },
  { begins: "npx coterie logs --follow" },
  { begins: "npx coterie status --watch" },
];

class Reader {
  readonly #folder = temporaryFolder();
  readonly #daemons: ChildProcessWithoutNullStreams[] = [];
  #machine = 1;
  #ticket = "";

  constructor() {
    onTestFinished(() => this.#stopDaemons());
  }

  /** The guides refer to files that their reader already has. The README must not. */
  addOwnFiles(): void {
    mkdirSync(join(this.#folder, "photos"));
    writeFileSync(join(this.#folder, "photos", "cat.jpg"), "a cat");
    writeFileSync(join(this.#folder, "notes.md"), "to do\n");
    writeFileSync(join(this.#folder, "FILE"), '{"key":"imported","value":{"cpu":2.0}}\n');
  }

  async readBlock(commands: readonly string[]): Promise<void> {
    if (commands.some((command) => command.includes("ln -s"))) return this.#link(commands);
    this.#machine = commands.some((command) => /--join|folder join/.test(command)) ? 2 : 1;
    for (const command of commands) await this.#read(command.replace(/^coterie /, "npx coterie "));
  }

  /** Runs a TypeScript program until it prints what its comment says. */
  async readProgram(text: string): Promise<void> {
    const [, output = ""] = /\/\/ (.+)/.exec(text) ?? expect.fail("The program names no output");
    mkdirSync(join(this.#folder, "node_modules"));
    symlinkSync(root, join(this.#folder, "node_modules/coterie"), "junction");
    writeFileSync(join(this.#folder, "program.mts"), text);
    await this.#untilItSays("exec node program.mts", `${output}\n`);
  }

  /** Runs the block that puts `coterie` on the PATH in one shell, as if in a checkout. */
  async #link(commands: readonly string[]): Promise<void> {
    needsUnix("sh");
    symlinkSync(join(root, "bin"), join(this.#folder, "bin"));
    const script = [...commands, "cd /", "command -v coterie", "coterie version"].join(" && ");
    expect(await this.#exitsWell(script)).toContain(join(this.#folder, ".local/bin/coterie"));
  }

  async #read(command: string): Promise<void> {
    if (command === "npm ci && npm test") {
      expect(scripts["test"]).toBe("vitest run --project fast"); // which is what runs this
    } else if (command === "npm ci && npm start") {
      expect(scripts["start"]).toBe("node bin/coterie.js up");
      await this.#up("npx coterie up");
      await this.#stopDaemons();
    } else if (command === "npm run testnet") {
      await this.#untilItSays(scriptOf("testnet"), "http://");
    } else if (command === "npm run partition") {
      const script = scriptOf("partition").replace(/^node (.+)/, `exec node '${root}/$1'`);
      const quick = "--rounds 1 --nodes 4 --for 1s --writes 20 --data public";
      expect(await this.#exitsWell(bySuite(`${script} ${quick}`, script))).toContain("1 round,");
    } else if (command.startsWith("npx coterie up --detach")) {
      await this.#upDetached(command);
    } else if (command.startsWith("npx coterie up")) {
      await this.#up(command);
    } else if (systemCommands.includes(command)) {
      return;
    } else if (endless.some(({ begins }) => command.startsWith(begins))) {
      await this.#untilItSays(command, "\n");
    } else if (command.startsWith("npx coterie ") || command.startsWith("mkdir ")) {
      await this.#toItsEnd(command);
    } else {
      throw new Error(`The page has a command that this test does not know: ${command}`);
    }
  }

  #start(command: string): ChildProcessWithoutNullStreams {
    needsUnix("sh");
    const npx = `npx() { shift; exec '${process.execPath}' '${program}' "$@"; }`;
    const env = {
      ...plainEnvironment(),
      HOME: this.#machine === 1 ? this.#folder : join(this.#folder, "second-home"),
      PATH: [dirname(process.execPath), process.env["PATH"]].join(delimiter),
      COTERIE_DATA_DIR: join(this.#folder, `machine-${this.#machine}`),
      COTERIE_NETWORK_LISTEN: "/ip4/127.0.0.1/tcp/0",
      COTERIE_NETWORK_MDNS: "false",
    };
    const child = spawn("sh", ["-c", `${npx}\n${command}`], { cwd: this.#folder, env });
    child.stdin.on("error", () => undefined);
    return child;
  }

  async #up(command: string): Promise<void> {
    const daemon = this.#start(`${command} --lifeline`);
    this.#daemons.push(daemon);
    let err = "";
    daemon.stderr.on("data", (chunk: Buffer) => void (err += chunk.toString()));
    const said: string[] = [];
    for await (const line of createInterface({ input: daemon.stdout })) {
      said.push(line);
      if (line.includes("kv put hello world")) break;
    }
    expect(said[0], err).toMatch(/^coterie is up as /);
    expect(said).toContain("Next:");
  }

  async #upDetached(command: string): Promise<void> {
    const machine = this.#machine;
    onTestFinished(async () => {
      this.#machine = machine;
      await this.#run("npx coterie down");
    });
    const out = await this.#exitsWell(`echo '${this.#ticket}' | ${command}`);
    expect(out).toMatch(/^coterie is up as /);
  }

  async #stopDaemons(): Promise<void> {
    for (const daemon of this.#daemons.splice(0)) {
      const ended = daemon.exitCode === null ? once(daemon, "close") : undefined;
      daemon.kill("SIGKILL");
      await ended;
    }
  }

  async #toItsEnd(command: string): Promise<void> {
    const wantsOthers = this.#machine === 2 && command.startsWith("npx coterie kv get");
    if (wantsOthers) {
      await until(`${command} finds it`, async () => (await this.#run(command)).code === 0);
    }
    const out = await this.#exitsWell(command);
    if (command === "npx coterie folder add ~/notes") {
      writeFileSync(join(this.#folder, "notes", "待办.md"), "milk\n");
      await this.#exitsWell("npx coterie sync --namespace default");
    }
    if (command === "npx coterie folder join notes ~/notes")
      await until("the file arrives", () =>
        existsSync(join(this.#folder, "second-home/notes/待办.md")),
      );
    if (command === "npx coterie invite") this.#ticket = out.trim();
    if (command === "npx coterie kv get greeting") expect(out).toMatch(/^hello.*\n$/);
    if (command.startsWith("npx coterie kv export")) {
      expect(out).toContain('{"key":"imported","value":{"cpu":2.0}}\n');
    }
  }

  async #exitsWell(command: string): Promise<string> {
    const { code, out, err } = await this.#run(command);
    expect({ command, code, err: code === 0 ? "" : err + out }).toEqual({
      command,
      code: 0,
      err: "",
    });
    return out;
  }

  async #run(command: string): Promise<{ code: number | null; out: string; err: string }> {
    const child = this.#start(command);
    child.stdin.end();
    let [out, err] = ["", ""];
    child.stdout.on("data", (chunk: Buffer) => void (out += chunk.toString()));
    child.stderr.on("data", (chunk: Buffer) => void (err += chunk.toString()));
    const [code] = (await once(child, "close")) as [number | null];
    return { code, out, err };
  }

  /** Ends the command with Ctrl-C once it has printed the text. */
  async #untilItSays(command: string, text: string): Promise<void> {
    const nudge = endless.find(({ begins }) => command.startsWith(begins))?.nudge;
    const child = this.#start(command);
    const ended = once(child, "close");
    let said = "";
    child.stdout.on("data", (chunk: Buffer) => void (said += chunk.toString()));
    try {
      await until(`${command} says ${JSON.stringify(text)}`, async () => {
        if (nudge !== undefined) await this.#exitsWell(nudge);
        return said.includes(text) || child.exitCode !== null;
      });
      expect(said, command).toContain(text);
    } finally {
      child.kill("SIGINT");
      await ended;
    }
  }
}

test.each(bySuite(["README.md"], ["README.md", "docs/get-started.md"]))(
  "every command and program in %s works",
  async (page) => {
    const markdown = readFileSync(join(root, page), "utf8");
    const blocks = blocksOf(markdown);
    expect(blocks.flat().length).toBeGreaterThan(10);
    const reader = new Reader();
    // Five more daemons are too slow for `npm test`.
    const quick = blocks.filter(([first]) => first !== "npm run testnet");
    for (const block of bySuite(quick, blocks)) await reader.readBlock(block);
    for (const [, text = ""] of markdown.matchAll(/^```ts\n(.*?)^```/gms))
      await reader.readProgram(text);
  },
);

test("the README has under 1,000 words", () => {
  expect(readFileSync(join(root, "README.md"), "utf8").split(/\s+/).length).toBeLessThan(1_000);
});

slowTest.each(["docs/guides/state.md", "docs/guides/undo.md", "docs/guides/shares.md"])(
  "every command in %s works on a running node",
  async (page) => {
    const blocks = blocksOf(readFileSync(join(root, page), "utf8"));
    expect(blocks.flat().length).toBeGreaterThan(10);
    const reader = new Reader();
    reader.addOwnFiles();
    for (const block of [["coterie up"], ...blocks]) await reader.readBlock(block);
  },
);

test("a command that nobody thought of is noticed", async () => {
  await expect(new Reader().readBlock(["rm -rf ./my-testnet"])).rejects.toThrow("does not know");
});

/** A Windows machine in a folder: a Wine prefix, whose processes all end with it. Nothing here knows of the test runner. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { root } from "../../harness/daemon-process.ts";

export const windowsPath = (path: string): string => `Z:${path.replaceAll("/", "\\")}`;

/** The checkout is a drive of its own, since its path may not be ASCII: Wine's cmd.exe misreads that in batch files, whatever `chcp` says. */
export const inCheckout = (path: string): string =>
  `Y:\\${relative(root, path).replaceAll("/", "\\")}`;

/** Node cannot use Unix pipes or files as its standard streams, so a first one runs the second with files of its own. */
const relay = `const [file, cwd, ...words] = process.argv.slice(1);
const [out, err] = [".out", ".err"].map((suffix) => fs.openSync(file + suffix, "a"));
process.exit(child_process.spawnSync(process.execPath, words, { cwd, stdio: ["ignore", out, err] }).status ?? 1);`;

/**
 * Debian's Wine has no preloader to reserve the address 0x7ffe0000. Now and then Linux puts the randomized heap there, and the program
 * does not start (`spawn UNKNOWN`). Some containers forbid turning randomization off.
 */
const fixedAddresses =
  spawnSync("setarch", ["-R", "wine", "--version"]).status === 0 ? ["setarch", "-R"] : [];

export type NodeOptions = {
  /** A Windows path. */
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** After so long without output, the program is given up. */
  readonly silenceMs?: number;
};

export class WinePrefix {
  readonly folder = mkdtempSync(join(tmpdir(), "coterie-wine-"));
  readonly #node: string;
  #runs = 0;
  /** Resolves when the wineserver has ended. After a crash, its programs hang. */
  #serverEnded: Promise<unknown> | undefined;

  constructor(node: string) {
    this.#node = node;
  }

  async start(): Promise<void> {
    const drive = join(this.folder, "prefix/dosdevices/y:");
    if (!existsSync(drive)) {
      await this.#run(["wine", "winecfg", "-v", "win10"]);
      await this.#run(["wineserver", "--wait"]);
      symlinkSync(root, drive);
    }
    await this.#run(["wineserver", "--persistent=600"]);
    this.#serverEnded = this.#run(["wineserver", "--wait"]);
    await this.#run(["wine", "wineboot"]);
  }

  async stop(): Promise<void> {
    await this.#run(["wineserver", "--kill"]);
    await this.#serverEnded;
  }

  async remove(): Promise<void> {
    await this.stop();
    rmSync(this.folder, { recursive: true });
  }

  /** Runs Windows' Node. If it is given up, the code is null, and stderr ends with the reason. */
  async node(words: readonly string[], options: NodeOptions = {}) {
    const file = join(this.folder, `run-${++this.#runs}`);
    const { cwd = windowsPath(this.folder), env, silenceMs = Infinity } = options;
    const relayed = ["-e", relay, "--", windowsPath(file), cwd, ...words];
    for (const suffix of [".out", ".err"]) writeFileSync(file + suffix, "");
    const read = (suffix: string): string => readFileSync(file + suffix, "utf8");
    const givenUp = new AbortController();
    void this.#serverEnded?.then(() => givenUp.abort("the wineserver has crashed"));
    const watch = setInterval(() => {
      if (Date.now() - statSync(`${file}.out`).mtimeMs > silenceMs) givenUp.abort("no more output");
    }, 1_000);
    const command = ["wine", inCheckout(this.#node), ...relayed];
    const code = await this.#run(command, env, givenUp.signal).finally(() => clearInterval(watch));
    return { code, stdout: read(".out"), stderr: read(".err") + (givenUp.signal.reason ?? "") };
  }

  async #run(command: readonly string[], variables = {}, signal?: AbortSignal) {
    const [program = "", ...words] = [...fixedAddresses, ...command];
    const { folder } = this;
    const wine = { WINEPREFIX: join(folder, "prefix"), WINEDEBUG: "-all", LC_ALL: "C.UTF-8" };
    const env = { PATH: process.env["PATH"], HOME: folder, ...wine, ...variables };
    const child = spawn(program, words, { cwd: folder, env, stdio: "ignore" });
    signal?.addEventListener("abort", () => child.kill("SIGKILL"));
    const [code] = await once(child, "exit");
    return code as number | null;
  }
}

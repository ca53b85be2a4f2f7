/**
 * A copy of the checkout whose `src` is instrumented and bundled, so that a mutant also reaches real daemons and their threads. It runs one
 * test file at a time.
 */
import { type ChildProcess, execFile, fork } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { promisify } from "node:util";
import { ifPresent } from "../../src/host/files.ts";
import { type Checkout, probePath } from "./checkout.ts";
import type { FileResult, Request } from "./vitest-child.ts";

export type Run = {
  /** Undefined if the tests hung, or took Vitest down with them. */
  readonly results: readonly FileResult[] | undefined;
  /** For each test file, the ids of the mutants that would have changed a condition's value. */
  readonly flips: ReadonlyMap<string, ReadonlySet<number>>;
};

const linked = ["node_modules", ".releases"];
const unbundled = /^(?:test|harness|sim|docs|bench|scripts\/mutate\/explained)\//;

export class Sandbox {
  readonly #folder: string;
  readonly #tree: string;
  /** Outside the checkout, since the paths of sockets must be short. */
  readonly #temporary = fs.mkdtempSync(join(tmpdir(), "m"));
  #vitest: ChildProcess | undefined;
  /** The runs since the last fresh one. */
  uses = 0;

  constructor(folder: string) {
    // Some tests run commands as another user.
    fs.chmodSync(this.#temporary, 0o755);
    this.#folder = folder;
    this.#tree = join(folder, "tree");
  }

  /** Writes only what has changed since the last run, which usually spares the build. */
  async fill({ root, files }: Checkout): Promise<void> {
    const built = join(this.#folder, "built");
    const list = join(this.#folder, "files.json");
    const change = (path: string): string => {
      if (!unbundled.test(path)) fs.rmSync(built, { force: true });
      fs.mkdirSync(dirname(join(this.#tree, path)), { recursive: true });
      return join(this.#tree, path);
    };
    fs.mkdirSync(this.#tree, { recursive: true });
    const before: string[] = JSON.parse(ifPresent(() => fs.readFileSync(list, "utf8"), "[]"));
    for (const path of before) if (!files.has(path)) fs.rmSync(change(path), { force: true });
    fs.writeFileSync(list, JSON.stringify([...files.keys()]));
    for (const [path, { bytes, mode }] of files) {
      const wanted = path === probePath ? this.#placeProbe(bytes) : bytes;
      const found = ifPresent(() => fs.readFileSync(join(this.#tree, path)), undefined);
      if (!found?.equals(wanted)) fs.writeFileSync(change(path), wanted, { mode });
    }
    for (const name of linked) {
      fs.rmSync(join(this.#tree, name), { force: true, recursive: true });
      if (fs.existsSync(join(root, name))) fs.symlinkSync(join(root, name), join(this.#tree, name));
    }
    if (fs.existsSync(built)) return;
    await promisify(execFile)(process.execPath, ["scripts/build.ts"], { cwd: this.#tree });
    fs.writeFileSync(built, "");
  }

  /** `mutant` is the id of the one to activate, if any. */
  async run(request: Request, mutant: number | undefined, timeoutMs: number): Promise<Run> {
    fs.writeFileSync(join(this.#folder, "active"), `${mutant ?? -1}`);
    fs.writeFileSync(join(this.#folder, "flips"), "");
    const ofTests = join(this.#temporary, "t");
    // A detached daemon that a failed test has left behind stops when its files are gone.
    if (request.isFresh) removeQuietly(ofTests);
    fs.mkdirSync(ofTests, { recursive: true });
    this.uses = request.isFresh ? 1 : this.uses + 1;
    const vitest = (this.#vitest ??= await this.#startVitest());
    const timer = setTimeout(() => this.#killVitest(), timeoutMs);
    vitest.send(request);
    const results = await nextMessage<FileResult[]>(vitest);
    clearTimeout(timer);
    if (results === undefined) this.#killVitest();
    return { results, flips: this.#readFlips() };
  }

  close(): void {
    this.#killVitest();
    removeQuietly(this.#temporary);
  }

  #placeProbe(source: Buffer): Buffer {
    const folder = JSON.stringify(this.#folder);
    return Buffer.from(source.toString().replace('"PROBE_FOLDER"', () => folder));
  }

  async #startVitest(): Promise<ChildProcess> {
    const log = join(this.#folder, "vitest.log");
    const output = fs.openSync(log, "w");
    const child = fork(join(this.#tree, "scripts/mutate/vitest-child.ts"), {
      cwd: this.#tree,
      detached: true,
      stdio: ["ignore", output, output, "ipc"],
      env: {
        // A survey must hold for later commits, so the seed does not follow the commit.
        PROPERTY_SEED: "1",
        ...process.env,
        TMPDIR: this.#temporary,
        NODE_COMPILE_CACHE: join(this.#folder, "compiled"),
      },
    });
    fs.closeSync(output);
    if ((await nextMessage(child)) === undefined)
      throw new Error(`Vitest did not start; see ${log}`);
    return child;
  }

  #killVitest(): void {
    const pid = this.#vitest?.pid;
    this.#vitest = undefined;
    try {
      if (pid !== undefined) process.kill(-pid, "SIGKILL");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }

  #readFlips(): Map<string, Set<number>> {
    const flips = new Map<string, Set<number>>();
    let current = new Set<number>();
    for (const line of fs.readFileSync(join(this.#folder, "flips"), "utf8").split("\n")) {
      if (line.startsWith("#")) {
        current = new Set();
        flips.set(relative(this.#tree, line.slice(1)), current);
      } else if (line !== "") current.add(Number(line));
    }
    return flips;
  }
}

/** Resolves with undefined if the process ends first. */
async function nextMessage<T>(child: ChildProcess): Promise<T | undefined> {
  const done = new AbortController();
  const message = once(child, "message", done).then(([value]) => value as T);
  const exit = once(child, "exit", done).then(() => undefined);
  return Promise.race([message, exit]).finally(() => done.abort());
}

/** A test that was killed can leave a read-only folder, or a process that still writes there. Neither affects later runs. */
function removeQuietly(path: string): void {
  try {
    fs.rmSync(path, { recursive: true, force: true, maxRetries: 2 });
  } catch {
    console.error(`could not remove ${path}`);
  }
}

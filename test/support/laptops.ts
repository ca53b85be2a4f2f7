/** Real daemons that are switched on and off over months, under libfaketime. */
import { execFileSync } from "node:child_process";
import { existsSync, globSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext } from "vitest";
import { storeFiles } from "../../src/host/store/store-folder.ts";
import { findClockLibrary } from "../../testnet/lab/processes/clock.ts";
import { testedBuild } from "../../harness/releases/build.ts";
import { untilEqual } from "../releases/network.ts";
import { coterie, coterieJson, type Outcome } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "./daemon-of-test.ts";
import { joining } from "../../harness/daemon-pair.ts";
import { type DaemonProcess, until } from "../../harness/daemon-process.ts";
import { needsLinux, needsProgram } from "./skipping.ts";
import { temporaryFolder } from "./temporary-folder.ts";

export class Laptop {
  readonly dataDir: string;
  /** What its next start runs. */
  build = testedBuild();
  /** The command through which its next start runs. */
  through: string[] = [];
  /** How far day 0 is from now. */
  dayZeroSeconds = 0;
  daemon!: DaemonProcess;
  readonly #words: string[];
  readonly #library: string;

  constructor(name: string, port: number, library: string) {
    this.dataDir = join(temporaryFolder(), name);
    this.#words = ["--name", name, "--listen", `/ip4/127.0.0.1/tcp/${port}`];
    this.#library = library;
  }

  async start(day: number, words: string[] = []): Promise<void> {
    const { dataDir, build } = this;
    if (!existsSync(dataDir)) await this.run("config set sync.intervalMs 1000");
    this.setClock(day);
    this.daemon = await daemonOfTest({
      dataDir,
      build,
      through: [...this.through, ...this.throughClock],
      words: [...this.#words, ...words],
    });
  }

  /** The words before a command that give it this laptop's clock. */
  get throughClock(): string[] {
    return [
      "env",
      `LD_PRELOAD=${this.#library}`,
      `FAKETIME_TIMESTAMP_FILE=${this.dataDir}.clock`,
      "FAKETIME_CACHE_DURATION=0",
      "FAKETIME_DONT_FAKE_MONOTONIC=1",
      "FAKETIME_FORCE_MONOTONIC_FIX=0",
    ];
  }

  setClock(day: number): void {
    const seconds = this.dayZeroSeconds + day * 86_400;
    writeFileSync(`${this.dataDir}.clock.new`, `${seconds < 0 ? "" : "+"}${seconds}\n`);
    renameSync(`${this.dataDir}.clock.new`, `${this.dataDir}.clock`);
  }

  async stop(): Promise<void> {
    this.daemon.askToStop();
    await this.daemon.ended;
  }

  /** Throws if the command fails. */
  run<T>(line: string, ...more: string[]): Promise<T> {
    return coterieJson<T>([...line.split(" "), ...more], this);
  }

  attempt(line: string): Promise<Outcome> {
    return coterie(line.split(" "), this);
  }

  async keys(ns = "default"): Promise<string[]> {
    const { items } = await this.daemon.client.request("GET /v1/kv/{ns}", { ns });
    return items.map(({ key }) => key);
  }

  /** Changes a byte wherever a store has the text, and repairs the stores. */
  async lose(text: string): Promise<void> {
    const folders = globSync(["store", "scopes/*/*/store"], { cwd: this.dataDir });
    for (const path of folders.flatMap((folder) => storeFiles(join(this.dataDir, folder)))) {
      const content = readFileSync(path, "latin1").replaceAll(text, `~${text.slice(1)}`);
      writeFileSync(path, content, "latin1");
    }
    expect(await this.attempt("repair")).toMatchObject({
      code: 0,
      out: expect.stringContaining("could not be read"),
    });
  }

  async backUp(): Promise<void> {
    await this.run("backup", `${this.dataDir}.backup`);
  }

  async restore(): Promise<void> {
    rmSync(this.dataDir, { recursive: true });
    await this.run("restore", `${this.dataDir}.backup`);
  }
}

/** Returns laptops without any data. */
export async function newLaptops<const Names extends readonly string[]>(
  context: TestContext,
  names: Names,
  firstPort: number,
): Promise<{ [Index in keyof Names]: Laptop }> {
  needsLinux(context);
  needsProgram(context, "faketime");
  const library = await findClockLibrary(process.env);
  const laptops = names.map((name, index) => new Laptop(name, firstPort + index, library));
  return laptops as { [Index in keyof Names]: Laptop };
}

/** Founds a network on day 0, and leaves its members running. Test files run side by side, so each has its own ports. */
export async function foundGroup<const Names extends readonly string[]>(
  context: TestContext,
  names: Names,
  { firstPort, build }: { readonly firstPort: number; readonly build?: string },
): Promise<{ [Index in keyof Names]: Laptop }> {
  const laptops = await newLaptops(context, names, firstPort);
  for (const [index, laptop] of laptops.entries()) {
    laptop.build = build ?? laptop.build;
    await laptop.start(0, index === 0 ? [] : await joining(laptops[0]!.daemon));
  }
  if (laptops.length > 1) await inSync(...laptops);
  return laptops;
}

/** Waits until all are neighbours and equal, and each has seen that in a session. */
export async function inSync(...laptops: Laptop[]): Promise<void> {
  const statuses = () =>
    Promise.all(laptops.map(({ daemon }) => daemon.client.request("GET /v1/status")));
  await until("all are neighbours", async () => {
    const lists = await Promise.all(
      laptops.map(({ daemon }) => daemon.client.request("GET /v1/peers")),
    );
    return lists.every(({ peers }) => peers.length >= laptops.length - 1);
  });
  await untilEqual(laptops.map(({ daemon }) => daemon));
  const before = await statuses();
  await until("each has had an equal session", async () => {
    const now = await statuses();
    return now.every(({ sync }, index) => sync.lastEqualAt !== before[index]!.sync.lastEqualAt);
  });
}

export async function switchOn(day: number, ...laptops: Laptop[]): Promise<void> {
  await Promise.all(laptops.map((laptop) => laptop.start(day)));
  if (laptops.length > 1) await inSync(...laptops);
}

export async function switchOff(...laptops: Laptop[]): Promise<void> {
  await Promise.all(laptops.map((laptop) => laptop.stop()));
}

/** Returns what copies the stopped laptop's present data back over its files, which keeps their inodes. */
export async function snapshot(laptop: Laptop): Promise<() => void> {
  const copy = temporaryFolder();
  await laptop.stop();
  execFileSync("cp", ["-a", `${laptop.dataDir}/.`, copy]);
  await laptop.start(0);
  return () => void execFileSync("cp", ["-a", `${copy}/.`, laptop.dataDir]);
}

export async function meetOn(days: readonly number[], ...laptops: Laptop[]): Promise<void> {
  for (const day of days) {
    await switchOn(day, ...laptops);
    await switchOff(...laptops);
  }
}

export async function expectKeys(keys: readonly string[], ...laptops: Laptop[]): Promise<void> {
  await inSync(...laptops);
  for (const laptop of laptops) expect(await laptop.keys()).toEqual(keys);
}

/** The last laptop goes into a drawer with the keys `gone` and `kept`. The others delete `gone`, and meet until day 40. */
export async function deleteDuringAbsence(...laptops: Laptop[]): Promise<void> {
  const [first, others] = [laptops[0]!, laptops.slice(0, -1)];
  for (const key of ["gone", "kept"]) await first.run(`kv put ${key} v`);
  await inSync(...laptops);
  await laptops.at(-1)!.stop();
  await first.run("kv del gone");
  await inSync(...others);
  await switchOff(...others);
  await meetOn([14, 28, 40], ...others);
}

/** Only the second laptop has the key `last`, since the first has lost it in a repair and gone on with the third. All are off then. */
export async function loseAllButOneCopy(ann: Laptop, bob: Laptop, carl: Laptop): Promise<void> {
  await carl.stop();
  await ann.run("kv put last a-value-that-occurs-nowhere-else --copies 1");
  await switchOff(bob);
  await switchOff(ann);
  await ann.lose("a-value-that-occurs-nowhere-else");
  await meetOn([1, 10], ann, carl);
}

/** Runs the command line as a child process, against a fake daemon behind the real control server in this one. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { startApiServer } from "../../src/api/server.ts";
import { startFeatures } from "../../src/daemon/start-features.ts";
import { builtInFeatures } from "../../src/features/index.ts";
import type { Log } from "../../src/core/ports.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { systemClock } from "../../src/host/system.ts";
import { createFeatureContext } from "./feature-context.ts";
import { program } from "../../harness/daemon-process.ts";
import { replaceable } from "./api-server.ts";
import { cannedHandlers, fakeState, type FakeState } from "./canned-answers.ts";

const withStandIns = fileURLToPath(new URL("./cli-entry.ts", import.meta.url));
/** Other commands run from the bundle, which starts many times faster than the sources. */
const needStandIns = ["up", "init", "join", "doctor"];

const quiet: Log = {
  error: () => undefined,
  warn: () => undefined,
  info: () => undefined,
  debug: () => undefined,
  trace: () => undefined,
  child: () => quiet,
};

export function temporaryFolder(): { path: string; [Symbol.dispose](): void } {
  const path = realpathSync(mkdtempSync(join(tmpdir(), "coterie-cli-")));
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) };
}

export type Fake = {
  readonly dataDir: string;
  readonly state: FakeState;
  stop(): Promise<void>;
};

/** A daemon that answers in a data directory of its own. */
export async function startFake(dataDir: string): Promise<Fake> {
  const state = fakeState(dataDir);
  const context = await createFeatureContext();
  const features = await startFeatures(builtInFeatures, context);
  const control = await startApiServer({
    routes: replaceable(features.routes, cannedHandlers(state)),
    socketPath: join(dataDir, "control.sock"),
    log: quiet,
    metrics: createMetrics(),
    clock: systemClock,
    version: "0.1.0",
  });
  return {
    dataDir,
    state,
    stop: async () => {
      await control.stop();
      await features.stop();
      context.stop();
    },
  };
}

export type Outcome = {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: Buffer;
  readonly out: string;
  readonly err: string;
};

export type RunOptions = {
  readonly dataDir?: string;
  readonly input?: string | Uint8Array;
  readonly env?: Readonly<Record<string, string>>;
};

export function environment({ dataDir, env }: RunOptions): NodeJS.ProcessEnv {
  return {
    PATH: process.env["PATH"],
    HOME: tmpdir(),
    ...(dataDir === undefined ? {} : { COTERIE_DATA_DIR: dataDir }),
    ...env,
  };
}

/** Started, for tests that talk to it while it runs. */
export function start(
  words: readonly string[],
  options: RunOptions = {},
): ChildProcessWithoutNullStreams {
  const env = environment(options);
  if (!needStandIns.some((command) => words.includes(command)))
    return spawn(process.execPath, [program, ...words], { env });
  const { NODE_COMPILE_CACHE } = process.env;
  return spawn(process.execPath, [withStandIns, ...words], { env: { ...env, NODE_COMPILE_CACHE } });
}

export async function outcomeOf(child: ChildProcessWithoutNullStreams): Promise<Outcome> {
  const out: Buffer[] = [];
  const err: Buffer[] = [];
  child.stdout.on("data", (chunk: Buffer) => out.push(chunk));
  child.stderr.on("data", (chunk: Buffer) => err.push(chunk));
  const { promise, resolve, reject } = Promise.withResolvers<Pick<Outcome, "code" | "signal">>();
  child.on("error", reject);
  child.on("close", (code, signal) => resolve({ code, signal }));
  const end = await promise;
  const stdout = Buffer.concat(out);
  return { ...end, stdout, out: stdout.toString(), err: Buffer.concat(err).toString() };
}

/** Runs to the end. Its stdin is closed, after `input` if there is any. */
export async function run(words: readonly string[], options: RunOptions = {}): Promise<Outcome> {
  const child = start(words, options);
  child.stdin.on("error", () => undefined); // it may end before it has read all
  child.stdin.end(options.input ?? "");
  return outcomeOf(child);
}

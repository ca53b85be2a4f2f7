/** Runs `dht-child.ts` whenever it may run, and replaces it if it exits or hangs. */
import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { backoffDelayMs } from "../../core/backoff.ts";
import { settledWithin } from "../../core/concurrency.ts";
import { toCoterieError } from "../../core/errors.ts";
import type { Clock, Log } from "../../core/ports.ts";
import { onTick } from "../../core/ticks.ts";
import { entryUrl } from "../../host/process/entry-url.ts";
import { DhtError } from "./causes.ts";
import { dhtLimits } from "./limits.ts";
import { type FromChild, movedExitCode, type ToChild } from "./messages.ts";
import { packageIn, packageProblem } from "./package.ts";
import { nodeProgram } from "../../host/platform/node-program.ts";
import { matchingScript } from "../../host/process/spare-scripts.ts";

export type DhtState = "starting" | "online" | DhtError;
export type PunchedSocket = { readonly socket: Socket; readonly address: string };

export type ChildSettings = {
  /** The folder into which the package is installed. */
  readonly folder: string;
  /** An empty list selects the package's public nodes. */
  readonly bootstrap: readonly string[];
  isMetered(): boolean;
};

type SupervisorDeps = ChildSettings & {
  readonly clock: Clock;
  readonly log: Log;
  offeredKeys(): readonly string[];
  onOnline(): void;
  onInbound(punched: PunchedSocket): void;
};

type Child = {
  readonly process: ChildProcess;
  readonly startedMs: number;
  silentTicks: number;
  offered: string;
};

const stderrCharsMax = 4_096;

export class DhtSupervisor {
  readonly #deps: SupervisorDeps;
  readonly #calls = new Map<number, PromiseWithResolvers<PunchedSocket>>();
  #state: DhtState = "starting";
  #child: Child | undefined;
  #nextCall = 0;
  #restarts = 0;
  #startAtMs = 0;
  #cancelTicks: (() => void) | undefined;

  constructor(deps: SupervisorDeps) {
    this.#deps = deps;
  }

  get state(): DhtState {
    return this.#state;
  }

  get pid(): number | undefined {
    return this.#child?.process.pid;
  }

  start(): void {
    this.#cancelTicks = onTick(this.#deps.clock, () => this.#tick());
    this.#tick();
  }

  stop(): Promise<void> {
    this.#cancelTicks?.();
    return this.#endChild("starting");
  }

  /** Call this when the machine has changed networks, since the exit that follows is no failure. */
  resetBackOff(): void {
    this.#restarts = 0;
    this.#startAtMs = 0;
  }

  /** Call this only while the state is `online`. Rejects with a `DhtError`. */
  call(keys: readonly string[]): Promise<PunchedSocket> {
    const id = this.#nextCall++;
    const call = Promise.withResolvers<PunchedSocket>();
    this.#calls.set(id, call);
    this.#send({ kind: "call", id, keys });
    return call.promise.finally(() => this.#calls.delete(id));
  }

  #tick(): void {
    const child = this.#child;
    if (this.#deps.isMetered()) void this.#endChild(new DhtError("metered"));
    else if (child === undefined) this.#startIfPossible();
    else if (++child.silentTicks > dhtLimits.childSilentTicksMax) child.process.kill("SIGKILL");
    else this.#offer(child);
  }

  #offer(child: Child): void {
    const keys = this.#deps.offeredKeys();
    if (keys.join() !== child.offered) this.#send({ kind: "offer", keys });
    child.offered = keys.join();
  }

  #send(message: ToChild): void {
    const child = this.#child?.process;
    if (child?.connected) child.send(message, () => undefined); // A failure shows as an exit.
  }

  #startIfPossible(): void {
    if (this.#deps.clock.monotonicMs() < this.#startAtMs) return;
    const problem = packageProblem(this.#deps.folder);
    if (problem !== undefined) return this.#setState(problem);
    try {
      this.#child = this.#spawn();
    } catch (error) {
      this.#restartLater(new DhtError("crashed", toCoterieError(error).message));
    }
  }

  #spawn(): Child {
    const { bootstrap, clock, folder } = this.#deps;
    const script = matchingScript(entryUrl("dht-child", import.meta.url));
    // The child mostly waits, and the optimizing compilers would only add to its memory.
    const flags = ["--max-semi-space-size=1", "--max-opt=1"];
    const words = [...flags, script, packageIn(folder), ...bootstrap];
    const spawned = spawn(nodeProgram(), words, {
      // The daemon's environment may hold a ticket or a passphrase.
      env: { LD_LIBRARY_PATH: process.env["LD_LIBRARY_PATH"] },
      stdio: ["ignore", "ignore", "pipe", "ipc"],
      windowsHide: true,
    });
    const child = { process: spawned, startedMs: clock.monotonicMs(), silentTicks: 0, offered: "" };
    let stderr = "";
    spawned.stderr?.on("data", (data) => (stderr = `${stderr}${data}`.slice(-stderrCharsMax)));
    spawned.on("message", (message: FromChild, socket: Socket | undefined) => {
      socket?.on("error", () => undefined); // `DhtConnection` handles errors once it has the socket.
      if (child === this.#child) this.#onMessage(child, message, socket);
      else socket?.destroy();
    });
    spawned.on("error", ({ message }) => this.#onExit(child, new DhtError("crashed", message)));
    spawned.on("close", (code, signal) => {
      const reason = /^\w*Error\b.*/m.exec(stderr)?.[0] ?? signal ?? `exit code ${code}`;
      this.#onExit(child, code === movedExitCode ? "starting" : new DhtError("crashed", reason));
    });
    return child;
  }

  #onMessage(child: Child, message: FromChild, socket: Socket | undefined): void {
    child.silentTicks = 0;
    if (message.kind === "state") {
      this.#offer(child);
      const { state } = message;
      return this.#setState(state === "unreachable" ? new DhtError(state) : state);
    }
    const call = message.id === undefined ? undefined : this.#calls.get(message.id);
    if (message.kind === "failed") call?.reject(new DhtError(message.cause));
    else if (socket === undefined) call?.reject(new DhtError("punchFailed"));
    else (call?.resolve ?? this.#deps.onInbound)({ socket, address: message.address });
  }

  #onExit(child: Child, state: DhtState): void {
    if (child !== this.#child) return;
    const livedMs = this.#deps.clock.monotonicMs() - child.startedMs;
    if (livedMs > dhtLimits.restartMsMax) this.#restarts = 0;
    this.#restartLater(state);
  }

  #restartLater(state: DhtState): void {
    const { restartFirstMs, restartMsMax } = dhtLimits;
    const pauseMs = backoffDelayMs(this.#restarts++, restartFirstMs, restartMsMax);
    this.#startAtMs = this.#deps.clock.monotonicMs() + pauseMs;
    void this.#endChild(state);
  }

  async #endChild(state: DhtState): Promise<void> {
    const child = this.#child?.process;
    this.#child = undefined;
    this.#setState(state);
    for (const call of this.#calls.values()) call.reject(new DhtError("crashed"));
    if (!child?.connected) return;
    const exited = new Promise((resolve) => child.once("exit", resolve));
    child.disconnect();
    await settledWithin(this.#deps.clock, dhtLimits.childStopMs, exited);
    if (child.kill("SIGKILL")) await settledWithin(this.#deps.clock, dhtLimits.childStopMs, exited);
  }

  #setState(state: DhtState): void {
    const { log, onOnline } = this.#deps;
    if (String(state) === String(this.#state)) return;
    this.#state = state;
    if (state instanceof DhtError) log.warn(state.message, { hint: state.hint ?? "" });
    if (state !== "online") return;
    log.info("connected to the public DHT");
    onOnline();
  }
}

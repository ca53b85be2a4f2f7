/** What the handler of a command works with: the terminal, the daemon, and the options that every command has. */
import { lostWriteError } from "../api/client/lost-write.ts";
import type { Client } from "../client/client.ts";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import { resolveDataDir } from "../host/data-dir/data-dir.ts";
import { daemonClient } from "./daemon-client.ts";
import { humanDuration } from "./format.ts";
import { runnableCommands } from "./next-steps.ts";
import { type Io, Output } from "./output.ts";
import { Writable } from "node:stream";

type GlobalOptions = {
  readonly dataDir?: string;
  readonly json?: boolean;
  readonly timeout?: number;
  readonly debug?: boolean;
};

const defaultTimeoutMs = 30_000;

export class CommandContext {
  readonly io: Io;
  readonly out: Output;
  readonly options: GlobalOptions;
  /** @internal Undefined unless the command has turned to its daemon. */
  usedClient: Client | undefined;
  #hasWarned = false;
  #hasWritten = false;
  /** Resolved once, since a daemon changes its working directory. */
  #dataDir: string | undefined;

  constructor(io: Io, options: GlobalOptions) {
    this.io = io;
    this.options = options;
    this.out = new Output(io, options.json === true);
  }

  get dataDir(): string {
    return (this.#dataDir ??= resolveDataDir(this.options.dataDir, this.io.env));
  }

  /** Of the node's daemon. `--timeout` is the deadline of each request, and of each stream as a whole. */
  get client(): Client {
    const client = daemonClient(this.dataDir, {
      exactJson: true,
      onWarning: (text) => {
        if (!this.#hasWarned) this.out.noteUnlessJson(`warning: ${text}`);
        this.#hasWarned = true;
      },
      onWrite: () => (this.#hasWritten = true),
    });
    this.usedClient = client;
    const { timeout } = this.options;
    return timeout === undefined ? client : withTimeout(client, timeout);
  }

  /** @internal An error that says "no daemon" would deny what the command has already changed. */
  errorToReport(error: unknown): unknown {
    const { code, cause } = toCoterieError(error);
    // An error that the daemon has sent has no cause.
    const isLost = cause !== undefined && (code === "NOT_RUNNING" || code === "UNREACHABLE");
    return this.#hasWritten && isLost ? lostWriteError(error) : error;
  }

  /** `coterie WORDS` as it works in the user's shell, for the same node. */
  commandLine(words: string): string {
    return this.runnable(`coterie ${words}`);
  }

  /** The text with its commands as they work in the user's shell. */
  runnable(text: string): string {
    return runnableCommands(text, this.io, this.options.dataDir);
  }

  /** A deadline for one answer. */
  timeoutMs(otherwise = defaultTimeoutMs): number {
    return this.options.timeout ?? otherwise;
  }
}

function withTimeout(client: Client, timeoutMs: number): Client {
  const late = new AbortController();
  const reason = new CoterieError("TIMEOUT", `not finished within ${humanDuration(timeoutMs)}`);
  const until = (): { signal: AbortSignal } => {
    setTimeout(() => late.abort(reason), timeoutMs).unref();
    return { signal: late.signal };
  };
  type Methods = Record<
    "request" | "requestBytes" | "stream" | "streamBytes",
    (name: string, input?: object) => unknown
  >;
  const { request, requestBytes, stream, streamBytes } = client as unknown as Methods;
  const limited: Methods = {
    request: (name, input) => request(name, { timeoutMs, ...input }),
    requestBytes: (name, input) => requestBytes(name, { timeoutMs, ...input }),
    stream: (name, input) => stream(name, { ...until(), ...input }),
    streamBytes: (name, input) => streamBytes(name, { ...until(), ...input }),
  };
  return { ...client, ...limited } as unknown as Client;
}

/** A context whose output is dropped, for commands that run others. */
export function silent(
  { io }: Pick<CommandContext, "io">,
  onJson?: (text: string) => unknown,
): CommandContext {
  const nowhere = new Writable({
    write: (chunk: Buffer, _encoding, done) => {
      onJson?.(chunk.toString());
      done();
    },
  });
  const stdout = nowhere as unknown as NodeJS.WriteStream;
  return new CommandContext({ ...io, stdout }, { json: true });
}

/** One end of a benchmark, in a process of its own, whose methods the benchmark calls. */
import { type ChildProcess, fork } from "node:child_process";
import { raceSignal } from "../../../src/core/concurrency.ts";

export type CallsTo<Peer> = {
  [Name in keyof Peer]: Peer[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => Promise<Awaited<Result>>
    : never;
};

type Call = { readonly id: number; readonly name: string; readonly args: unknown[] };
type Answer = { readonly id: number; readonly result?: unknown; readonly error?: string };

/** This only ends a call that hangs. */
const callMsMax = 300_000;

export function startPeer<Peer>(
  program: string,
  args: readonly string[],
): { child: ChildProcess; peer: CallsTo<Peer> } {
  const child = fork(program, args, { execArgv: ["--expose-gc"] });
  const calls: PromiseWithResolvers<Answer>[] = [];
  child.on("message", (answer: Answer) => calls[answer.id]?.resolve(answer));
  child.on("exit", (code) => {
    for (const { reject } of calls) reject(new Error(`${program} ended with ${code}`));
  });
  const ask = async (name: string, given: unknown[]): Promise<unknown> => {
    const answer = Promise.withResolvers<Answer>();
    child.send({ id: calls.length, name, args: given } satisfies Call);
    calls.push(answer);
    const { result, error } = await raceSignal(answer.promise, AbortSignal.timeout(callMsMax));
    if (error !== undefined) throw new Error(`${args.join(" ")}: ${error}`);
    return result;
  };
  const call =
    (_: object, name: string) =>
    (...given: unknown[]) =>
      ask(name, given);
  return { child, peer: new Proxy({}, { get: call }) as CallsTo<Peer> };
}

/** In that process: until its starter is gone. */
export function answerCalls(peer: object): void {
  process.on("message", ({ id, name, args }: Call) => {
    const method = (peer as Record<string, (...args: unknown[]) => unknown>)[name]!;
    Promise.resolve(method.apply(peer, args)).then(
      (result) => process.send?.({ id, result }),
      (error: unknown) => process.send?.({ id, error: String(error) }),
    );
  });
  process.on("disconnect", () => process.exit());
}

/** What this process uses from `begin` on; needs `--expose-gc`. */
export class Usage {
  #rssBefore = 0;
  #rssMost = 0;
  #cpuBefore = process.cpuUsage();

  constructor() {
    setInterval(() => {
      this.#rssMost = Math.max(this.#rssMost, process.memoryUsage.rss());
    }, 20).unref();
  }

  begin(): void {
    (globalThis as { gc?: () => void }).gc?.();
    this.#rssBefore = this.#rssMost = process.memoryUsage.rss();
    this.#cpuBefore = process.cpuUsage();
  }

  used(): { cpuMs: number; rssBytes: number } {
    const { user, system } = process.cpuUsage(this.#cpuBefore);
    return { cpuMs: (user + system) / 1_000, rssBytes: this.#rssMost - this.#rssBefore };
  }
}

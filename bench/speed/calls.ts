/** One end of a benchmark, in a process of its own: it is told what to do, one order at a time. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";

export type CallsTo<Peer> = {
  [Name in keyof Peer]: Peer[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => Promise<Awaited<Result>>
    : never;
};

export function startPeer<Peer>(
  program: string,
  args: readonly string[],
): { child: ChildProcess; peer: CallsTo<Peer> } {
  const child = fork(program, args, { execArgv: ["--expose-gc"] });
  const ask = async (name: string, given: unknown[]): Promise<unknown> => {
    child.send({ name, args: given });
    const [{ result, error }] = (await once(child, "message")) as [
      { result: unknown; error?: string },
    ];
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
  process.on("message", ({ name, args }: { name: string; args: unknown[] }) => {
    const method = (peer as Record<string, (...args: unknown[]) => unknown>)[name]!;
    Promise.resolve(method.apply(peer, args)).then(
      (result) => process.send?.({ result }),
      (error: unknown) => process.send?.({ error: String(error) }),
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

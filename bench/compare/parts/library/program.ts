/** A user's program in a process of its own, which does what its parent asks. Arguments: a driver, and those of that driver. */
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { Tally } from "./tally.ts";
import { type Driver, type Job, nowMs } from "./work.ts";

export type Outcome = {
  readonly beganMs: number;
  readonly endedMs: number;
  readonly calls: number;
  readonly refusals: number;
};

const drivers: Record<string, () => Promise<(...words: any[]) => Promise<Driver>>> = {
  coterie: async () => (await import("./coterie-driver.ts")).coterieDriver,
  etcd: async () => (await import("./etcd-driver.ts")).etcdDriver,
  gossipsub: async () => (await import("./gossipsub-driver.ts")).gossipsubDriver,
};

/** Calls that resolve without I/O would otherwise starve a node in this process. */
const turnMsMax = 5;

async function run(job: Job): Promise<Outcome> {
  const call = driver.callsOf(job)[job.call]!;
  const beganMs = nowMs();
  let [calls, refusals, turnMs] = [0, 0, beganMs];
  let turn: Promise<unknown> | undefined;
  const hasMore = (): boolean => calls < job.callsMax && nowMs() - beganMs < job.durationMs;
  const runLane = async (lane: number): Promise<void> => {
    while (hasMore()) {
      if (nowMs() - turnMs > turnMsMax)
        await (turn ??= nextTurn().then(() => ([turn, turnMs] = [undefined, nowMs()])));
      else if (job.perSecond === undefined) await call(calls++, lane);
      else if (calls > (job.perSecond * (nowMs() - beganMs)) / 1_000)
        await (turn ??= sleep(1).then(() => (turn = undefined)));
      else await call(calls++, lane).catch(() => refusals++);
    }
  };
  await Promise.all(Array.from({ length: job.inFlight }, (_, lane) => runLane(lane)));
  return { beganMs, endedMs: nowMs(), calls, refusals };
}

let tally = new Tally();
let consuming = new AbortController();
let held = { released: Promise.withResolvers<void>(), ended: Promise.resolve<unknown>(undefined) };

const commands = {
  run,
  async secure(job: Job): Promise<number> {
    await driver.secure?.(job);
    return nowMs();
  },
  consume(job: Job): Promise<void> {
    [tally, consuming] = [new Tally(), new AbortController()];
    return driver.consume(job, tally, consuming.signal);
  },
  until: (...wanted: Parameters<Tally["until"]>) => tally.until(...wanted),
  stopConsuming: async (): Promise<void> => consuming.abort(),
  /** Resolves with the time at which it got the lease. */
  acquire(name: string): Promise<number> {
    const acquired = Promise.withResolvers<number>();
    const released = Promise.withResolvers<void>();
    const ended = driver.withLease!(name, () => {
      acquired.resolve(nowMs());
      return released.promise;
    });
    ended.catch(acquired.reject);
    held = { released, ended };
    return acquired.promise;
  },
  /** Resolves with the time at which the work under the lease ended. */
  async release(): Promise<number> {
    const atMs = nowMs();
    held.released.resolve();
    await held.ended;
    return atMs;
  },
};

export type Commands = typeof commands;
export type Request = { readonly name: keyof Commands; readonly given: readonly unknown[] };
export type Reply = { readonly result?: unknown; readonly error?: string };

process.on("disconnect", () => process.exit());
const [driverName = "", ...words] = process.argv.slice(2);
const driver = await (await drivers[driverName]!())(...words);
const reply = (message: Reply): void => void process.send!(message);
process.on("message", ({ name, given }: Request) => {
  (commands[name] as (...given: readonly unknown[]) => Promise<unknown>)(...given).then(
    (result) => reply({ result }),
    (error) => reply({ error: String(error) }),
  );
});
reply({});

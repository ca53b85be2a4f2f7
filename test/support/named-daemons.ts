/** A network of one test, driven through the command line. */
import { join } from "node:path";
import { expect } from "vitest";
import { runPiped } from "../../harness/cli-terminal.ts";
import { daemonOfTest } from "./daemon-of-test.ts";
import { connected } from "../../harness/daemon-pair.ts";
import { type DaemonProcess, type Place, root } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "./temporary-folder.ts";

export const soon = { timeout: 60_000, interval: 200 };

/**
 * The first is the owner, and the others are admins. `builds`: of those that run another one. `places`: of those that have a disk or
 * a clock of their own.
 */
export async function namedDaemons(
  names: readonly string[],
  builds: Readonly<Record<string, string>> = {},
  places: Readonly<Record<string, Place & { readonly dataDir?: string }>> = {},
) {
  const folder = temporaryFolder();
  const daemons = new Map<string, DaemonProcess>();
  const start = async (name: string, words: string[] = []): Promise<void> => {
    const usual = { build: builds[name] ?? root, dataDir: join(folder, name), words };
    daemons.set(name, await daemonOfTest({ ...usual, ...places[name] }));
  };
  /** The data directory as this process sees it. */
  const dataDirOf = (name: string): string =>
    (places[name]?.seenAt ?? "") + (places[name]?.dataDir ?? join(folder, name));
  const attempt = (name: string, line: string, ...paths: string[]) =>
    runPiped([...line.split(" "), ...paths], dataDirOf(name));
  const run = async (name: string, line: string, ...paths: string[]): Promise<string> => {
    const { code, out, err } = await attempt(name, line, ...paths);
    expect(code, `${line}: ${out}${err}`).toBe(0);
    return out;
  };
  /** All that a command prints, whether or not it fails. */
  const output = (name: string, line: string, ...paths: string[]): Promise<string> =>
    attempt(name, line, ...paths).then(({ out, err }) => out + err);
  const untilPrints = async (
    name: string,
    line: string,
    wanted: string | RegExp,
  ): Promise<void> => {
    await expect.poll(() => output(name, line), soon).toMatch(wanted);
  };
  const stop = async (name: string): Promise<void> => {
    daemons.get(name)!.askToStop();
    await daemons.get(name)!.ended;
  };
  const owner = names[0]!;
  await start(owner, ["--name", owner]);
  for (const name of names.slice(1)) {
    const { ticket } = JSON.parse(await run(owner, "--json invite --admin")) as { ticket: string };
    await start(name, ["--name", name, "--join", ticket]);
    await connected(daemons.get(owner)!, daemons.get(name)!);
    // its name follows the connection
    await untilPrints(owner, "--json members", `"name":${JSON.stringify(name)}`);
  }
  const details = (name: string, ns: string) =>
    daemons.get(name)!.client.request("GET /v1/namespaces/{ns}", { ns });
  return { folder, daemons, dataDirOf, start, stop, attempt, run, output, untilPrints, details };
}

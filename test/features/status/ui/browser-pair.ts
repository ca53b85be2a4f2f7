/** A browser and two daemons, which the tests of one file share. The page is that of `one`, the owner. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Browser, chromium, type Page } from "playwright-core";
import { afterAll, beforeAll, expect } from "vitest";
import { chromiumProblem, executablePath } from "../../../../harness/chromium.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { connected, joining } from "../../../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon } from "../../../../harness/daemon-process.ts";
import { soon } from "../../../../harness/folder-of-test.ts";
import { signIn } from "../../../daemon/in-browser/ui-page.ts";
import { skipAllFor } from "../../../support/skipping.ts";

type Name = "one" | "other";

export type BrowserPair = Record<Name, DaemonProcess> & {
  browser: Browser;
  folder: string;
  /** Repeats a command until it succeeds, since it may need something that is still on its way. Returns its output. */
  run(name: Name, line: string, ...paths: string[]): Promise<string>;
  /** Adds text to the start of a document in `default`. */
  prepend(name: Name, key: string, text: string): Promise<unknown>;
  /** Makes a write of `one` lose to a concurrent one of `other`. */
  loseWrite(key: string, options?: string): Promise<void>;
  open(view: string, name?: Name): Promise<Page>;
};

/** Call it inside `describe`. The daemons and the browser are there once the tests run. */
export function browserPair(): BrowserPair {
  const pair = {
    async run(name, line, ...paths) {
      let out = "";
      const attempt = async (): Promise<string> => {
        const result = await runPiped([...line.split(" "), ...paths], pair[name].info.dataDir);
        out = result.out;
        return result.code === 0 ? "" : `${line}: ${result.out}${result.err}`;
      };
      await expect.poll(attempt, { ...soon, timeout: 15_000 }).toBe("");
      return out;
    },
    prepend(name, key, insert) {
      const json = { edits: [[0, 0, insert] as const] };
      return pair[name].client.request("POST /v1/doc/{ns}/{key}/edit", {
        ns: "default",
        key,
        json,
      });
    },
    async loseWrite(key, options = "-n default") {
      const block = (blockedPeers: string[]) =>
        pair.one.client.request("PUT /v1/faults", { json: { blockedPeers } });
      await block([pair.other.info.peerId]);
      await pair.run("one", `kv put ${options} ${key} red`);
      await pair.run("other", `kv put ${options} ${key} blue`);
      await block([]);
      await expect.poll(() => pair.run("one", `kv get ${options} ${key}`), soon).toContain("blue");
    },
    async open(view, name = "one") {
      const { page } = await signIn(pair, view, pair[name]);
      page.setDefaultTimeout(15_000);
      return page;
    },
  } as BrowserPair;
  skipAllFor(chromiumProblem);
  beforeAll(async () => {
    if (executablePath === undefined) return;
    pair.folder = mkdtempSync(join(tmpdir(), "coterie-test-"));
    const launch = (name: Name, words: string[] = []): Promise<DaemonProcess> =>
      launchDaemon({
        dataDir: join(pair.folder, name),
        words: ["--name", name, "--enable-faults", ...words],
      });
    pair.one = await launch("one");
    pair.other = await launch("other", await joining(pair.one));
    pair.browser = await chromium.launch({ executablePath, args: ["--no-sandbox"] });
    await connected(pair.one, pair.other);
  });
  afterAll(async () => {
    if (executablePath === undefined) return;
    await Promise.all([pair.browser.close(), pair.one.kill(), pair.other.kill()]);
    rmSync(pair.folder, { recursive: true, force: true });
  });
  return pair;
}

/** A browser and two connected daemons, which all tests in a browser share. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Browser, chromium } from "playwright-core";
import { build } from "rolldown";
import { expect } from "vitest";
import { testedBuild } from "../../../harness/releases/build.ts";
import { coterie } from "../../../harness/coterie-command.ts";
import { connected, joining } from "../../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon, root } from "../../../harness/daemon-process.ts";

/** With what a web application needs to use the daemon. */
export type Member = { daemon: DaemonProcess; readonly url: string; readonly token: string };

export type Setup = {
  readonly browser: Browser;
  /** Has the data directories `one` and `other`. */
  readonly folder: string;
  readonly one: Member;
  readonly other: Member;
  /** Of the server for `files`, in which each member's copy is in a folder of its own, with the address of the member's node. */
  readonly origin: string;
  readonly files: Map<string, string>;
  stop(): Promise<void>;
};

const guide = readFileSync(join(root, "docs/guides/web-apps.md"), "utf8");
export const [, editorProgram = ""] = /^```js\n(import \* as Y.*?)^```/ms.exec(guide) ?? [];
const commands = [...guide.matchAll(/^coterie .*$/gm)].map(([command]) => command);
/** Those after the token was created. */
export const laterCommands = commands.slice(3);
const words = ["--enable-faults"];

export async function startSetup(executablePath: string): Promise<Setup> {
  const folder = mkdtempSync(join(tmpdir(), "coterie-test-"));
  const files = new Map<string, string>();
  let members: { readonly one: Member; readonly other: Member } | undefined;
  const server = createServer(({ url = "" }, response) => {
    const [, name, path = ""] = /^\/(one|other)\/([^?]*)/.exec(url) ?? [];
    const type = path.endsWith(".html") ? "text/html; charset=utf-8" : "text/javascript";
    const address = members?.[name as "one" | "other"]?.url ?? "";
    const text = files.get(path)?.replace("http://127.0.0.1:8781", address);
    response.writeHead(text === undefined ? 404 : 200, { "content-type": type }).end(text);
  });
  await new Promise<void>((resolve) => void server.listen(0, "localhost", resolve));
  const origin = `http://localhost:${(server.address() as AddressInfo).port}`;
  const launching = chromium.launch({ executablePath, args: ["--no-sandbox"] });
  const one = await followGuide(join(folder, "one"), origin);
  const other = await joinOther(join(folder, "other"), origin, one.daemon);
  members = { one, other };
  const browser = await launching;
  await connected(one.daemon, other.daemon);
  const stop = async (): Promise<void> => {
    server.close();
    await Promise.all([browser.close(), one.daemon.kill(), other.daemon.kill()]);
    rmSync(folder, { recursive: true, force: true });
  };
  return { browser, folder, one, other, origin, files, stop };
}

/** Serves a program as `NAME.html`, bundled as its readers do. `COTERIE_TEST_BUILDS=2b4864b` takes that release's library. */
export async function addApplication(
  { files, folder }: Setup,
  name: string,
  program: string,
): Promise<void> {
  const input = join(folder, `${name}.js`);
  writeFileSync(input, program);
  const web = join(testedBuild(), "dist/web");
  const alias = {
    "coterie/browser": join(web, "browser.js"),
    "coterie/yjs": join(web, "yjs.js"),
  };
  const resolve = { alias, modules: [join(root, "node_modules")] };
  const { output } = await build({ input, resolve, platform: "browser", write: false });
  files.set(`${name}.js`, output[0].code);
  files.set(`${name}.html`, `<script type="module" src="${name}.js"></script>`);
}

export async function cut({ one, other }: Setup, isCut: boolean): Promise<void> {
  for (const [at, from] of [
    [one, other],
    [other, one],
  ] as const) {
    const blockedPeers = isCut ? [from.daemon.info.peerId] : [];
    await at.daemon.client.request("PUT /v1/faults", { json: { blockedPeers } });
  }
}

/** Starts a daemon again in the data directory of `one`. */
export function launchOne(dataDir: string): Promise<DaemonProcess> {
  return launchDaemon({ dataDir, words: ["--name", "one", ...words] });
}

/** Runs the commands up to the token. Only the addresses are different, and the daemon ends with this process. */
async function followGuide(dataDir: string, origin: string): Promise<Member> {
  let daemon = await launchOne(dataDir);
  let token = "";
  for (const command of commands.slice(0, 3)) {
    if (command === "coterie restart") {
      daemon.askToStop();
      await daemon.ended;
      daemon = await launchOne(dataDir);
      continue;
    }
    const [, ...line] = command
      .replace("127.0.0.1:8781", "127.0.0.1:0")
      .replace("http://localhost:5173", origin)
      .split(" ");
    const { code, out, err } = await coterie(line, { dataDir });
    expect({ command, code }, err).toEqual({ command, code: 0 });
    token = out.trim();
  }
  return { daemon, token, url: (await daemon.client.request("GET /v1/tokens")).url! };
}

async function joinOther(dataDir: string, origin: string, one: DaemonProcess): Promise<Member> {
  mkdirSync(dataDir, { mode: 0o700 });
  const config = '[web]\nlisten = "127.0.0.1:0"\n[services]\ngateway = "127.0.0.1:0"\n';
  writeFileSync(join(dataDir, "config.toml"), config);
  const options = { dataDir, words: ["--name", "other", ...words, ...(await joining(one))] };
  const daemon = await launchDaemon(options);
  const json = { namespace: "board", origins: [origin] };
  const created = await daemon.client.request("POST /v1/tokens/{name}", { name: "board", json });
  return { daemon, token: created.token, url: created.url! };
}

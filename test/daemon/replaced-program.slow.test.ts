/** A daemon whose installation is replaced while it runs. */
import { once } from "node:events";
import {
  constants,
  copyFileSync,
  globSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { get, type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { pageFileTypes } from "../../src/pages/page-files.ts";
import { treeOf, write } from "../../harness/folder-of-test.ts";
import { ask } from "../support/api-server.ts";
import { coterie, follow } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { root } from "../../harness/daemon-process.ts";
import { freePort } from "../support/free-port.ts";
import { installCopy } from "../support/installed-copy.ts";
import { needsLinux } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { Testnet } from "../support/testnet.ts";

function installation(version = "90.1.0") {
  const folder = temporaryFolder();
  const [build, dataDir] = [join(folder, "program"), join(folder, "node")];
  installCopy(build, { version });
  const run = async (line: string, ...words: string[]): Promise<string> => {
    const { code, out, err } = await coterie([...line.split(" "), ...words], { dataDir });
    expect(code, `${line}: ${err}${out}`).toBe(0);
    return out;
  };
  return { folder, build, dataDir, run };
}

/** In the worst case, a new build has no file that the old one can use: chunks have other names, and the rest other contents. */
function installIncompatible(build: string): void {
  rmSync(build, { recursive: true });
  installCopy(build, { version: "90.2.0" });
  for (const name of globSync("dist/**/*.{js,html,css,svg,bin}", { cwd: build })) {
    if (/-[\w-]{8}\.js$/.test(name)) rmSync(join(build, name));
    else writeFileSync(join(build, name), 'throw new Error("of another build");');
  }
}

async function expectPage(url: string, folder: string): Promise<void> {
  for (const name of Object.keys(pageFileTypes)) {
    const served = await fetch(new URL(name === "index.html" ? "./" : name, url));
    expect(await served.text(), name).toBe(readFileSync(join(root, "dist", folder, name), "utf8"));
  }
}

/** Sends each route a request without a body, and returns the answers of those that fail within the daemon. Shutdown is left out. */
async function failingRoutes(socketPath: string): Promise<string[]> {
  const { paths } = JSON.parse((await ask(socketPath, "GET", "/v1/openapi.json")).text) as {
    paths: Record<string, object>;
  };
  expect(Object.keys(paths).length).toBeGreaterThan(100);
  const failures: string[] = [];
  for (const [template, methods] of Object.entries(paths)) {
    if (template === "/v1/shutdown") continue;
    for (const method of Object.keys(methods)) {
      const path = template.replaceAll(/\{.*?\}/g, "absent");
      const sent = request({ socketPath, method, path }).end();
      const [response] = (await once(sent, "response")) as [IncomingMessage];
      if (response.statusCode === 500) failures.push(`${method} ${path}: ${await text(response)}`);
      response.destroy();
    }
  }
  return failures;
}

test("every route and late load works after another build has replaced the program and its Node", async (context) => {
  needsLinux(context);
  const { folder, build, dataDir, run } = installation();
  const at = (name: string): string => join(folder, name);
  const node = join(build, "node");
  copyFileSync(process.execPath, node, constants.COPYFILE_FICLONE);
  await run(`config set services.gateway 127.0.0.1:${await freePort()}`);
  await run("config set web.listen 127.0.0.1:0");
  const through = ["sh", "-c", 'shift; exec "$0" "$@"', node];
  const daemon = await daemonOfTest({ build, dataDir, through });
  write(at("site"), { "index.html": "welcome", "large.bin": "x".repeat(3_000_000) });
  await run("share add", at("site"));
  const [site = ""] = /http:\S+/.exec(await run("share serve site")) ?? [];

  installIncompatible(build);

  // chunks
  const { host, port } = new URL(site);
  const [page] = await once(get({ host: "127.0.0.1", port, headers: { host } }), "response");
  expect(await text(page as IncomingMessage)).toBe("welcome");
  await run("schedule add report --cron", "30 2 * * *", "--", "true");
  const app = JSON.parse(await run("token create board --namespace board --json")) as {
    url: string;
  };
  const upgrade = { connection: "upgrade", upgrade: "websocket" };
  const [refusal] = await once(get(app.url, { headers: upgrade }), "response");
  expect((refusal as IncomingMessage).resume().statusCode).toBeLessThan(500);

  // threads
  write(at("notes"), { "plan.md": "to do\n" });
  await run("doc edit plan", at("notes/plan.md"));
  expect(await run("doc get plan")).toBe("to do\n");
  await run("folder add", at("notes"));
  await expect.poll(() => run("folder history", at("notes/plan.md"))).toContain("plan.md");
  const ticket = (await run("invite")).trim();
  await daemonOfTest({ dataDir: at("other"), words: ["--join", ticket] });
  await expect
    .poll(() => coterie(["share", "get", "site", "-o", at("copy")], { dataDir: at("other") }))
    .toMatchObject({ code: 0 });
  expect(treeOf(at("copy"))).toEqual(treeOf(at("site")));

  // child processes
  await run("on change --prefix seen -- touch", at("notes/seen"));
  await run("kv put seen yes");
  await expect.poll(() => readdirSync(at("notes"))).toContain("seen");
  expect(readdirSync(join(dataDir, "spare-scripts"))).toEqual(
    expect.arrayContaining(["disk-worker.mjs", "watchdog.mjs", "worker.mjs"]),
  );

  await expectPage((await daemon.client.request("POST /v1/ui")).url, "ui");
  const warning = "version 90.2.0 is installed, and the daemon still runs 90.1.0";
  expect(await run("status")).toContain(warning);
  expect(await run("doctor")).toMatch(new RegExp(`${warning}\t.*down; then: .*up --detach`));
  expect(await failingRoutes(daemon.info.socketPath)).toEqual([]);
  expect(JSON.stringify(daemon.log())).not.toMatch(/Cannot find module|another build|ENOENT/);
  await run("down");
});

test("the page of a testnet is served after another build has replaced the program", async () => {
  const { build } = installation();
  const testnet = new Testnet();
  await testnet.json("up", "-n", "1");
  const command = follow(["testnet", "ui", "--no-open", "--dir", testnet.dir], { build });
  onTestFinished(() => command.stop());
  const [url = ""] = /http:\S+/.exec(await command.line((line) => line.includes("http:"))) ?? [];
  installIncompatible(build);
  await expectPage(url, "testnet-ui");
});

test("status and doctor name what is installed, until a restart", async () => {
  const { build, dataDir, run } = installation();
  const { client } = await daemonOfTest({ build, dataDir });
  const problems = async (): Promise<string[]> =>
    (await client.request("GET /v1/health")).problems
      .filter(({ code }) => code === "RESTART_NEEDED")
      .map(({ message, fix }) => `${message.split(",")[0]}; ${fix}`);
  installCopy(build, { version: "90.1.0" });
  expect(await problems()).toEqual([]);

  writeFileSync(join(build, "dist/late-files.bin"), "0123456789abcdef");
  expect(await problems()).toEqual(["another build is installed; run: coterie restart"]);
  writeFileSync(join(build, "package.json"), '{"name": "cot');
  expect(await problems()).toEqual([
    expect.stringMatching(/^Coterie was moved or removed; .*down/),
  ]);

  installCopy(build, { version: "90.2.0" });
  expect(await run("doctor")).toMatch(/^warn\thealth\tversion 90\.2\.0 is installed.*restart/m);
  await run("status --check");
  await run("restart");
  expect(await run("status")).not.toContain("is installed");
});

test("a newer command warns of a daemon that has not noticed it", async () => {
  const { build, dataDir } = installation();
  await daemonOfTest({ dataDir });
  for (const command of ["status", "doctor"]) {
    const { out } = await coterie([command], { build, dataDir });
    expect(out).toMatch(/a newer version is installed, and the daemon still runs \d/);
  }
});

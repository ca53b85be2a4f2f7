/** The built program on Windows' Node, under Wine, beside a Linux node. Wine enforces no access control lists. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { userInfo } from "node:os";
import { promisify } from "node:util";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { listJournals } from "../../src/host/store/journal.ts";
import { joining } from "../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon, program, until } from "../../harness/daemon-process.ts";
import { windowsPath } from "./wine-prefix.ts";
import { useWine } from "./wine.ts";
import { soon, treeOf, write } from "../../harness/folder-of-test.ts";

const { node, attempt, coterie, isRunning, path } = useWine();
const json = async (...words: string[]) => JSON.parse(await coterie(...words, "--json"));
const textOf = (file: string): string => (existsSync(file) ? readFileSync(file, "utf8") : "");

describe("a Windows node and a Linux node", { timeout: 180_000 }, () => {
  let linux: DaemonProcess;
  let windows: { pid: number; peerId: string; socketPath: string };
  const up = async (...words: string[]) =>
    (windows = await json("up", "-d", "--no-mdns", "--listen=127.0.0.1:0", ...words));
  const linuxDoes = (...words: string[]) =>
    promisify(execFile)(process.execPath, [program, "--data-dir", path("linux"), ...words]);
  const linuxKeys = async () => (await linux.client.request("GET /v1/status")).state;
  const converged = () =>
    until(
      "both agree",
      async () => (await json("status")).state.digest === (await linuxKeys()).digest,
      60_000,
    );
  const block = (...blockedPeers: string[]) =>
    linux.client.request("PUT /v1/faults", { json: { blockedPeers } });
  afterAll(() => linux?.kill());

  test("join", async () => {
    linux = await launchDaemon({
      dataDir: path("linux"),
      words: ["--name=linux", "--enable-faults"],
    });
    await up("--name=windows", ...(await joining(linux)));
    expect(windows.socketPath).toMatch(/\\AppData\\Local\\coterie\\control\.sock$/);
    await converged();
    expect(await coterie("members")).toMatch(/linux\s.*alive/);
  });

  test("write on both sides of a partition, and converge", async () => {
    await block(windows.peerId);
    await linuxDoes("kv", "put", "from-linux", "1");
    await linuxDoes("counter", "add", "both", "2");
    await coterie("kv", "put", "from-windows", "é & 2");
    await coterie("counter", "add", "both", "3");
    expect((await attempt("kv", "get", "from-linux")).stderr).toContain("no such key");
    await block();
    await converged();
    expect(await coterie("kv", "get", "from-linux")).toBe("1\n");
    expect(await coterie("counter", "get", "both")).toBe("5\n");
  });

  test("exchange a shared folder", async () => {
    mkdirSync(path("notes/été"), { recursive: true });
    const large = Buffer.alloc(3_000_000, "0123456789");
    writeFileSync(path("notes/été/large"), large);
    await linuxDoes("share", "add", path("notes"));
    await converged();
    await coterie("share", "get", "notes", "-o", "copy");
    writeFileSync(path("copy/reply.txt"), "from Windows");
    await coterie("share", "add", "copy", "--name", "reply");
    await converged();
    await linuxDoes("share", "get", "reply", "-o", path("back"));
    expect(readFileSync(path("back/été/large")).equals(large)).toBe(true);
    expect(textOf(path("back/reply.txt"))).toBe("from Windows");
    await coterie("share", "get", "reply", "-o", "second");
    writeFileSync(path("copy/reply.txt"), "again");
    await coterie("share", "add", "copy", "--name", "reply", "--replace");
    await coterie("share", "get", "reply", "-o", "second", "--replace");
    expect(textOf(path("second/reply.txt"))).toBe("again");
  });

  test("keep a folder the same, and name what Windows cannot hold", async () => {
    const [here, there] = [path("linux-folder"), path("windows-folder")];
    const same = () => expect.poll(() => treeOf(there), soon).toEqual(treeOf(here));
    write(here, {
      "plan.md": "1\n2\n3\n",
      "été/large": randomBytes(3_000_000),
      Case: "c",
      run: "1",
    });
    chmodSync(join(here, "run"), 0o755);
    await linuxDoes("folder", "add", here, "--name", "both");
    await converged();
    await coterie("folder", "join", "both", windowsPath(there));
    await same();
    await block(windows.peerId);
    write(here, { "plan.md": "one\n2\n3\n" });
    // Wine does not change the case of a name in one rename
    const edits = `fs.writeFileSync("windows-folder/plan.md", "1\\n2\\nthree\\n");
      fs.writeFileSync("windows-folder/run", "2");
      fs.renameSync("windows-folder/Case", "moved"); fs.renameSync("moved", "windows-folder/case");
      fs.rmSync("windows-folder/été", { recursive: true })`;
    await node("-e", edits);
    await block();
    await expect
      .poll(() => treeOf(here), soon)
      .toEqual({ "plan.md": "one\n2\nthree\n", case: "c", run: "2" });
    await same();
    expect(statSync(join(here, "run")).mode & 0o100).toBe(0o100);
    const impossible = ["..\\x", "CON", "RUN", "a:stream"];
    write(here, Object.fromEntries(impossible.map((name) => [name, "x"])));
    const reported = async (): Promise<string[]> =>
      (await json("folder", "status")).folders[0].problemList
        .map((each: any) => each.path)
        .toSorted();
    await expect.poll(reported, soon).toEqual(impossible);
    expect(treeOf(there)).toEqual({ "plan.md": "one\n2\nthree\n", case: "c", run: "2" });
    await coterie("folder", "leave", "both", "--force");
  });

  test.each(["..\\x", "C:x", "CON", "a:stream", "link"])(
    "never let %j out of the target",
    async (name) => {
      const at = (...parts: string[]) =>
        path(`names-${Buffer.from(name).toString("hex")}`, ...parts);
      mkdirSync(at("source"), { recursive: true });
      if (name === "link") symlinkSync("..\\..\\x", at("source", name));
      else writeFileSync(at("source", name), "x");
      await linuxDoes("share", "add", at("source"), "--name", `of ${name}`);
      await converged();
      const { stderr } = await attempt(
        "share",
        "get",
        `of ${name}`,
        "-o",
        windowsPath(at("target")),
      );
      expect(stderr).toMatch(name === "link" ? /link out of the folder/ : /invalid file name/);
      expect(readdirSync(at())).toEqual(["source"]);
    },
  );

  test("run a hook, whose arguments stay data in a batch file", async () => {
    const script = `fs.writeFileSync("hook.txt", process.argv[2] + fs.readFileSync(0))`;
    writeFileSync(path("hook.cjs"), `const fs = require("fs"); ${script}`);
    const { stdout: exe } = await node("-p", "process.execPath");
    writeFileSync(path("hook.cmd"), `@"${exe.trim()}" hook.cjs %*\r\n`);
    await coterie("on", "change", "--prefix", "trigger", "--", ".\\hook", "a b");
    await linuxDoes("kv", "put", "trigger", "go");
    await until("the hook has run", () => textOf(path("hook.txt")).includes("trigger"));
    expect(textOf(path("hook.txt"))).toMatch(/^a b\{/);
  });

  /** A command that starts a detached process, which writes its id to the file. */
  const escaping = async (file: string): Promise<string[]> => {
    const forever = "setInterval(() => {}, 1e3)";
    const inner = JSON.stringify(`fs.writeFileSync("${file}", String(process.pid)); ${forever}`);
    const outer = `child_process.spawn(process.execPath, ["-e", ${inner}], { detached: true }); ${forever}`;
    return [(await node("-p", "process.execPath")).stdout.trim(), "-e", outer];
  };
  const started = async (file: string): Promise<number> => {
    await until("the command has started", () => textOf(path(file)) !== "");
    return Number(textOf(path(file)));
  };
  const ended = (pid: number) => until(`${pid} has ended`, async () => !(await isRunning(pid)));

  test("end all of a schedule's processes at its time limit", async () => {
    const words = ["--cron", "0 0 1 1 *", "--timeout", "5s", "--", ...(await escaping("late"))];
    await coterie("schedule", "add", "late", ...words);
    await attempt("schedule", "run", "late");
    await ended(await started("late"));
  });

  test("share a council, and end a lease's processes with its holder", async () => {
    await linuxDoes("council", "create", "main", "--voters", "linux,windows");
    await converged();
    await coterie("cas", "put", "deployed", "v1");
    await linuxDoes("cas", "swap", "deployed", "v1", "v2");
    expect(await coterie("cas", "get", "deployed")).toBe("v2\n");
    const [exe, , outer] = await escaping("leased");
    const tells = `fs.writeFileSync("holder", String(process.ppid)); ${outer}`;
    const held = attempt("lease", "run", "x", "--", exe!, "-e", tells);
    const pid = await started("leased");
    expect(await isRunning(pid)).toBe(true);
    await node("-e", `process.kill(${await started("holder")})`);
    await held;
    await ended(pid);
  });

  test("reach each other's services", async () => {
    const server = createServer((_request, response) => response.end("hello"));
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    const { port } = server.address() as AddressInfo;
    await linuxDoes("service", "expose", "web", "--tcp", `127.0.0.1:${port}`, "--allow", "all");
    await converged();
    const forward = await coterie("service", "forward", "web", "--listen", "127.0.0.1:0", "--json");
    const response = await fetch(`http://${/127\.0\.0\.1:\d+/.exec(forward)![0]}`);
    expect(await response.text()).toBe("hello");
  });

  test("lose nothing when the Windows process is terminated, and leave no pipe's name behind", async () => {
    const words = ["--cron", "0 0 1 1 *", "--", ...(await escaping("orphan"))];
    await coterie("schedule", "add", "orphan", ...words);
    const scheduled = attempt("schedule", "run", "orphan");
    const orphan = await started("orphan");
    await block(windows.peerId);
    const lines = Array.from({ length: 2_000 }, (_, index) => `{"key":"k${index}","value":"v"}\n`);
    writeFileSync(path("keys.jsonl"), lines.join(""));
    await coterie("kv", "import", "keys.jsonl", "-n", "kept");
    const socket = JSON.stringify(windows.socketPath);
    const pipe = (await node("-p", `fs.readFileSync(${socket}, "utf8")`)).stdout.trim();
    await node("-e", `process.kill(${windows.pid})`);
    await Promise.all([scheduled, ended(orphan)]);
    expect((await node("-p", `fs.existsSync(${socket})`)).stdout).toBe("false\n");

    // as after a power failure, with another process under the old name
    const impostor = `fs.writeFileSync(${socket}, process.argv[1]);
      http.createServer((_, response) => { fs.writeFileSync("fooled", ""); response.end(); })
        .listen(process.argv[1], () => fs.writeFileSync("impostor", String(process.pid)))`;
    const listening = node("-e", impostor, pipe);
    const pid = await started("impostor");
    expect((await attempt("status")).code).toBe(3);
    expect(existsSync(path("fooled"))).toBe(false);
    await node("-e", `process.kill(${pid})`);
    await listening;

    await up();
    await block();
    await converged();
    expect((await linuxKeys()).namespaces).toContainEqual(
      expect.objectContaining({ name: "kept", values: 2_000 }),
    );
  });

  test("checkpoint the store, and free the space of files", async () => {
    const journals = () =>
      listJournals(
        path("prefix/drive_c/users", userInfo().username, "AppData/Local/coterie/store"),
      );
    const value = "v".repeat(100_000);
    const lines = Array.from({ length: 100 }, (_, key) => `{"key":"${key}","value":"${value}"}\n`);
    await coterie("kv", "put", "first", "1");
    const first = journals().at(-1)!.generation;
    writeFileSync(path("large.jsonl"), lines.join(""));
    await coterie("kv", "import", "large.jsonl");
    await until("old journals are gone", () => journals()[0]!.generation > first);

    writeFileSync(path("random"), randomBytes(10_000_000));
    await coterie("share", "add", "random", "--copies", "1");
    await coterie("share", "get", "random", "-o", "random-copy");
    await coterie("share", "rm", "random");
    await until("its pack is gone", async () => (await json("share", "gc")).diskBytes < 10_000_000);
  });

  test("serve the page", async () => {
    const url = /http:\S+/.exec(await coterie("ui", "--no-open"))![0];
    expect(await (await fetch(url)).text()).toContain("<!doctype html>");
  });

  test("start at login", async () => {
    await coterie("down");
    await coterie("config", "set", "network.listen", "127.0.0.1:0");
    for (const key of ["network.mdns", "network.portMapping"])
      await coterie("config", "set", key, "false");
    await coterie("autostart", "on");
    await coterie("down");
    const file = `process.env.APPDATA + "/Microsoft/Windows/Start Menu/Programs/Startup/coterie.cmd"`;
    await node(
      "-e",
      `child_process.execSync('"' + path.resolve(${file}) + '"', { stdio: "inherit" })`,
    );
    expect(await coterie("kv", "get", "from-linux")).toBe("1\n");
    await coterie("autostart", "off");
    expect((await node("-p", `fs.existsSync(${file})`)).stdout).toBe("false\n");
  });

  test("restart, back up, restore and stop", async () => {
    for (let round = 0; round < 2; round++) expect(await coterie("restart")).toContain("ready");
    await coterie("backup", "node.backup");
    await coterie("down");
    expect((await attempt("status")).code).toBe(3);
    const { stderr } = await attempt("status", "--data-dir", "C:\\it's mine");
    expect(stderr).toContain("--data-dir 'C:\\it''s mine' up");
    await coterie("restore", "node.backup", "--data-dir", "restored");
    await up("--data-dir", "restored");
    expect(await coterie("kv", "get", "from-windows", "--data-dir", "restored")).toBe("é & 2\n");
    await coterie("down", "--data-dir", "restored");
  });
});

describe("a testnet on Windows", { timeout: 240_000 }, () => {
  const testnet = (verb: string, ...words: string[]) =>
    coterie("testnet", verb, "--dir", "net", ...words);

  test("is partitioned, healed and converges", async () => {
    await testnet("up", "-n", "3");
    await testnet("partition", "0", "1-2");
    await testnet("exec", "0", "--", "kv", "put", "colour", "green");
    const get = ["exec", "--dir", "net", "2", "--", "kv", "get", "colour"];
    expect((await attempt("testnet", ...get)).code).toBe(1);
    await testnet("kill", "1");
    await testnet("heal");
    await testnet("start", "1");
    await testnet("converge");
    expect(await coterie("testnet", ...get)).toBe("green\n");
    expect((await attempt("testnet", "pause", "--dir", "net", "0")).stderr).toMatch(
      /^coterie: Windows cannot pause a process; .*testnet partition\n$/,
    );
    await testnet("down");
    expect(existsSync(path("net"))).toBe(false);
  });

  test("runs a program on each node, and ends it", async () => {
    const { stdout: exe } = await node("-p", "process.execPath");
    writeFileSync(
      path("program.cjs"),
      `require("fs").writeFileSync("program-" + process.argv[2], String(process.pid)); setInterval(() => {}, 1e3)`,
    );
    await testnet(
      "up",
      "-n",
      "2",
      "--no-daemon",
      "--program",
      `"${exe.trim()}" program.cjs {index}`,
    );
    await until("both run", () => [0, 1].every((index) => textOf(path(`program-${index}`)) !== ""));
    const pids = [0, 1].map((index) => Number(textOf(path(`program-${index}`))));
    await testnet("kill", "0");
    expect(await Promise.all(pids.map(isRunning))).toEqual([false, true]);
    await testnet("down");
    expect(await isRunning(pids[1]!)).toBe(false);
  });

  test("passes the partition test", async () => {
    const words = ["--rounds", "1", "--nodes", "4", "--for", "2s", "--writes", "20"];
    await expect(coterie("testnet", "partition-test", ...words)).resolves.toMatch(/\S/);
  });
});

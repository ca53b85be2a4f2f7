import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:net";
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import {
  controlSocketPath,
  prepareControlSocket,
  prepareDataDir,
  removeControlSocket,
  resolveDataDir,
} from "../../../src/host/data-dir/data-dir.ts";
import { codedError } from "../../support/coded-error.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { expectMode, setMode } from "../../support/file-mode.ts";
import { isWindows } from "../../../src/host/platform/os.ts";
import { needsSymlinks, needsUnix } from "../../support/skipping.ts";

describe("the data directory", () => {
  const usual = join(homedir(), isWindows ? "AppData/Local/coterie" : ".local/share/coterie");
  const ofXdg = isWindows ? usual : "/c/coterie";
  test.each([
    ["the flag", "/a", { COTERIE_DATA_DIR: "/b", XDG_DATA_HOME: "/c" }, "/a"],
    ["a flag with a tilde", "~/x", {}, join(homedir(), "x")],
    ["the variable", undefined, { COTERIE_DATA_DIR: "/b", XDG_DATA_HOME: "/c" }, "/b"],
    ["XDG_DATA_HOME", undefined, { COTERIE_DATA_DIR: "", XDG_DATA_HOME: "/c" }, ofXdg],
    ["the default over a relative XDG path", undefined, { XDG_DATA_HOME: "c" }, usual],
    ["the default", undefined, {}, usual],
  ])("is chosen by %s", (_what, flag, env, expected) => {
    expect(resolveDataDir(flag, env)).toBe(resolve(expected));
  });

  test("is an absolute path", () => {
    expect(resolveDataDir("node", {})).toBe(join(process.cwd(), "node"));
  });

  test("is created with private permissions, which an empty one gets too", () => {
    const folder = temporaryFolder();
    const root = join(folder, "a", "b");
    prepareDataDir(root);
    expectMode(root, 0o700);
    expectMode(dirname(root), 0o700);
    chmodSync(root, 0o755);
    prepareDataDir(root);
    expectMode(root, 0o700);
  });

  test("is refused if it is not empty and others may enter it", async () => {
    const root = temporaryFolder();
    writeFileSync(join(root, "a"), "");
    setMode(root, 0o750);
    const error = await codedError(() => prepareDataDir(root), "BAD_DATA_DIR");
    expect(error.hint).toContain(`chmod 700 ${root}`);
    expectMode(root, 0o750);
  });

  test("is refused when it is a file", async () => {
    const root = join(temporaryFolder(), "a");
    writeFileSync(root, "");
    await codedError(() => prepareDataDir(root), "BAD_DATA_DIR");
  });

  test("is refused when it is another user's", async () => {
    needsUnix("modes");
    const root = temporaryFolder();
    writeFileSync(join(root, "config.toml"), "");
    const getuid = vi.spyOn(process, "getuid").mockReturnValue(statSync(root).uid + 1);
    onTestFinished(() => getuid.mockRestore());
    const error = await codedError(() => prepareDataDir(root), "BAD_DATA_DIR");
    expect(error.message).toContain("another user");
  });
});

describe("the control socket", () => {
  /** A data directory whose path is too long for a socket. */
  function longRoot(): string {
    needsUnix("sockets");
    const root = join(temporaryFolder(), "x".repeat(60), "y".repeat(60));
    mkdirSync(root, { recursive: true });
    onTestFinished(() => removeControlSocket(root));
    return root;
  }

  test("is in the data directory, with one path for all links to it", () => {
    const root = temporaryFolder();
    expect(controlSocketPath(root)).toBe(join(root, "control.sock"));
    expect(prepareControlSocket(root)).toBe(join(root, "control.sock"));
    needsSymlinks();
    const link = join(temporaryFolder(), "link");
    symlinkSync(root, link);
    expect(controlSocketPath(link)).toBe(join(root, "control.sock"));
  });

  test("moves to a private temporary folder if the path is too long", async () => {
    const root = longRoot();
    const socket = prepareControlSocket(root);
    expect(Buffer.byteLength(socket)).toBeLessThanOrEqual(100);
    expectMode(dirname(socket), 0o700);
    expect(readFileSync(join(root, "control.sock.path"), "utf8")).toBe(`${socket}\n`);
    expect(controlSocketPath(root)).toBe(socket);
    const server = createServer().listen(socket);
    await once(server, "listening");
    server.close();
    await once(server, "close");
  });

  test("keeps its path after a restart unless the folder is gone", async () => {
    const root = longRoot();
    const socket = prepareControlSocket(root);
    expect(prepareControlSocket(root)).toBe(socket);
    rmSync(dirname(socket), { recursive: true });
    await codedError(() => controlSocketPath(root), "NOT_RUNNING");
    const other = prepareControlSocket(root);
    expect(other).not.toBe(socket);
    expect(controlSocketPath(root)).toBe(other);
  });

  test("is unknown before the daemon has started", async () => {
    await codedError(() => controlSocketPath(longRoot()), "NOT_RUNNING");
  });

  test("is not used in a folder that others may enter or have created", async () => {
    const root = longRoot();
    const folder = dirname(prepareControlSocket(root));
    chmodSync(folder, 0o711);
    await codedError(() => controlSocketPath(root), "BAD_DATA_DIR");
    chmodSync(folder, 0o700);
    const moved = join(temporaryFolder(), "moved");
    renameSync(folder, moved);
    symlinkSync(moved, folder);
    onTestFinished(() => rmSync(folder));
    await codedError(() => controlSocketPath(root), "BAD_DATA_DIR");
  });

  test("leaves nothing behind when it is removed", () => {
    const root = longRoot();
    const socket = prepareControlSocket(root);
    writeFileSync(socket, "");
    removeControlSocket(root);
    expect(existsSync(dirname(socket))).toBe(false);
    expect(existsSync(join(root, "control.sock.path"))).toBe(false);
    removeControlSocket(root);
  });

  test("is neither followed nor removed at any other path", async () => {
    const root = longRoot();
    const precious = join(temporaryFolder(), "precious");
    mkdirSync(precious, { mode: 0o700 });
    writeFileSync(join(root, "control.sock.path"), `${precious}/control.sock\n`);
    await codedError(() => controlSocketPath(root), "NOT_RUNNING");
    removeControlSocket(root);
    expect(existsSync(precious)).toBe(true);
  });
});

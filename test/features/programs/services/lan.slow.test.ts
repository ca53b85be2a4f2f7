/** A laptop, a phone and a router, each in a network namespace of its own. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, chmodSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import {
  configureNetwork,
  enterNamespaceWords,
  holdNamespaces,
} from "../../../../testnet/lab/netns/namespaces.ts";
import { buildRelease, lastRelease } from "../../../../harness/releases/build.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { type DaemonProcess, root } from "../../../../harness/daemon-process.ts";
import { soon } from "../../../support/named-daemons.ts";
import { namespacesRefusal } from "../../../support/namespaces.ts";
import { needsProgram, skipAllFor } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

skipAllFor(await namespacesRefusal());

const [laptop, phone, router] = [0, 1, 2];
const forward = "service forward notes --listen 10.77.0.1:8080";
const gateway = "service gateway --listen 10.77.0.1:8780";
const host = "notes.coterie.home.arpa:8780";
const arrive = ["address add 10.77.0.1/16 dev eth0", "route add default via 10.77.0.3"];
const leave = "address flush dev eth0";
const isOpen = /notes at 10.77.0.1:8080 is open to every device in 10.77.0.0\/16/;
/** curl's exit codes for a port that nobody listens on, and for a connection that is cut. */
const closed = "exit 7";
const cut = /^exit (7|52|55|56)$/;

async function home() {
  const holder = await holdNamespaces(3, process.env);
  onTestFinished(async () => void (await holder.stop()));
  const { pid } = holder.process;
  const ip = (index: number, ...lines: string[]) =>
    configureNetwork(pid, index, lines, process.env);
  const folder = temporaryFolder();
  let dataDir = join(folder, "laptop");
  let daemon: DaemonProcess | undefined;
  const stop = async (): Promise<void> => {
    daemon?.askToStop();
    await daemon?.ended;
  };
  const restart = async (build = root, at = dataDir): Promise<void> => {
    await stop();
    dataDir = at;
    // A new mount of sysfs shows the interfaces of the laptop's namespace.
    const ownSysfs = ["unshare", "-m", "sh", "-c", 'mount -t sysfs sysfs /sys && exec "$@"', "sh"];
    const through = [...enterNamespaceWords(pid, laptop), ...ownSysfs];
    daemon = await daemonOfTest({ build, dataDir, through });
  };
  const attempt = (line: string, ...paths: string[]) =>
    runPiped([...line.split(" "), ...paths], dataDir);
  const run = async (line: string, ...paths: string[]): Promise<string> => {
    const { code, out, err } = await attempt(line, ...paths);
    expect(code, `${line}: ${err}`).toBe(0);
    return out + err;
  };
  const curl = (path: string, flags: string[] = [], from = phone): Promise<string> => {
    const [program = "", ...words] = enterNamespaceWords(pid, from);
    const ask = ["curl", "-s", "--noproxy", "*", "-m", "40", ...flags, `http://${path}`];
    return new Promise((resolve) => {
      execFile(program, [...words, ...ask], (error, out) =>
        resolve(error ? `exit ${error.code}` : out),
      );
    });
  };
  const both = () =>
    Promise.all([curl("10.77.0.1:8080"), curl("10.77.0.1:8780", ["-H", `Host: ${host}`])]);

  const program = createServer(({ url }, response) => url === "/held" || response.end("notes"));
  await once(program.listen(join(folder, "notes.sock")), "listening");
  onTestFinished(() => program.close().closeAllConnections());
  await ip(laptop, arrive[1]!);
  await restart();
  await run("service expose notes --http --allow all --unix", join(folder, "notes.sock"));
  const open = async () =>
    (await run(`${forward} --allow-lan`)) + (await run(`${gateway} --allow-lan`));
  return { attempt, both, curl, folder, ip, open, program, restart, run, stop };
}

test("only --allow-lan lets a LAN in, and only its subnet under the gateway's own names", async (context) => {
  needsProgram(context, "curl");
  const { attempt, both, curl, folder, ip, open, run } = await home();
  for (const [line, code, text] of [
    [forward, 6, "--allow-lan"],
    [gateway, 6, "--allow-lan"],
    ["config set services.gateway 10.77.0.1:8780", 2, "--allow-lan"],
    ["service forward notes --listen 0.0.0.0:8080 --allow-lan", 2, "this machine has 10.77.0.1"],
    ["service forward notes --listen 8080 --allow-lan", 2, "private IPv4"],
    ["service forward notes --listen 10.77.0.9:8080 --allow-lan", 1, "does not have"],
    [`${gateway} --allow-lan --domain com`, 2, "two labels"],
  ] as const) {
    expect(await attempt(line), line).toMatchObject({ code, err: expect.stringContaining(text) });
  }
  expect(await both()).toEqual([closed, closed]);

  expect(await open()).toMatch(isOpen);
  expect(await both()).toEqual(["notes", "notes"]);
  for (const line of ["service ls", "service status notes", "status --verbose"])
    expect(await run(line), line).toContain("10.77.0.0/16");

  const ask = (name: string, ...flags: string[]) =>
    curl("10.77.0.1:8780", ["-H", `Host: ${name}`, ...flags]);
  for (const name of [
    "notes.evil.example",
    "notes.xcoterie.home.arpa",
    "notes.coterie.home.arpa.evil.example",
    "notes.localhost",
  ])
    expect(await ask(`${name}:8780`), name).toContain("BAD_HOST");
  expect(await ask(host, "-d", "x", "-H", `Origin: http://${host}`)).toBe("notes");
  expect(await ask(host, "-d", "x", "-H", "Origin: http://evil.example")).toContain("CROSS_SITE");

  writeFileSync(join(folder, "film"), "frames");
  await run("share add", join(folder, "film"));
  const film = "10.77.0.1:8780/share/film/film";
  expect(await run("share serve film")).toContain(film);
  expect(await curl(film)).toBe("frames");
  expect(await curl(film, ["-H", "Host: evil.example:8780"])).toContain("BAD_HOST");

  await ip(router, "address add 10.99.0.1/32 dev eth0");
  const outside = ["--interface", "10.99.0.1", "-H", `Host: ${host}`];
  const upgrade = ["-H", "Connection: upgrade", "-H", "Upgrade: websocket"];
  expect(await curl("10.77.0.1:8080", outside, router)).toMatch(cut);
  expect(await curl("10.77.0.1:8780", outside, router)).toMatch(cut);
  expect(await curl("10.77.0.1:8780", [...outside, ...upgrade], router)).toMatch(cut);

  await run(`${forward} --remove`);
  await run("service gateway --remove");
  expect(await both()).toEqual([closed, closed]);
  expect(await run("service ls")).not.toContain("10.77");
});

test("an address with a label is recognized by its router too", async (context) => {
  needsProgram(context, "curl");
  const { both, ip, open, restart } = await home();
  const labelled = [leave, `${arrive[0]} label eth0:1`, arrive[1]!];
  await ip(laptop, ...labelled);
  await open();
  await restart();
  expect(await both()).toEqual(["notes", "notes"]);
  await ip(router, "link set eth0 address 02:00:00:00:ca:fe");
  await ip(laptop, ...labelled);
  await expect.poll(both, soon).toEqual([closed, closed]);
});

test("without a visible router only new consent reopens a port, except on a bridge for containers", async (context) => {
  needsProgram(context, "curl");
  const { both, ip, open, restart, run } = await home();
  const arriveByPolicy = [arrive[0]!, `${arrive[1]} table 100`];
  await ip(laptop, leave, ...arriveByPolicy);
  expect(await open()).toContain("until a disconnection, sleep or restart");
  expect(await both()).toEqual(["notes", "notes"]);
  await ip(laptop, leave);
  await expect.poll(() => run("service ls"), soon).toMatch(/8080 is closed[^]*8780 is closed/);
  await ip(laptop, ...arriveByPolicy);
  await expect.poll(() => run("service ls"), soon).toMatch(/8080 is closed: .*no router/);
  expect(await both()).toEqual([closed, closed]);
  await open();
  expect(await both()).toEqual(["notes", "notes"]);
  await ip(laptop, "link set eth0 down", "link set eth0 up");
  await expect.poll(both, soon).toEqual([closed, closed]);
  await open();
  await restart();
  expect(await both()).toEqual([closed, closed]);

  await ip(laptop, "link set eth0 down", "link set eth0 name docker0", "link set docker0 up");
  expect(await open()).not.toContain("until");
  await restart();
  await expect.poll(both, soon).toEqual(["notes", "notes"]);
});

test("ports follow the laptop: closed on the road and in a café with the same address, open at home", async (context) => {
  needsProgram(context, "curl");
  const { both, curl, ip, open, program, restart, run } = await home();
  const moveTo = async (hardware: string): Promise<void> => {
    await ip(router, `link set eth0 address ${hardware}`);
    await ip(laptop, leave, ...arrive);
  };
  await moveTo("02:00:00:00:aa:01");
  await open();
  const held = curl("10.77.0.1:8080/held");
  await once(program, "request");

  await moveTo("02:00:00:00:ca:fe");
  expect(await held).toMatch(cut);
  await expect.poll(both, soon).toEqual([closed, closed]);
  await expect.poll(() => run("service ls"), soon).toMatch(/8080 is closed: .*another network/);
  await restart();
  expect(await both()).toEqual([closed, closed]);

  await ip(laptop, leave);
  await restart();
  expect(JSON.parse(await run("--json service ls"))).toMatchObject({
    problems: [],
    lan: [{ closed: expect.stringContaining("does not have") }, {}],
  });
  await ip(laptop, ...arrive);
  await moveTo("02:00:00:00:aa:01");
  await expect.poll(both, soon).toEqual(["notes", "notes"]);

  await moveTo("02:00:00:00:bb:02");
  await expect.poll(both, soon).toEqual([closed, closed]);
  await open();
  await restart();
  expect(await both()).toEqual(["notes", "notes"]);
});

test("the last release opens the same ports; a backup opens them only on the same machine", async (context) => {
  needsProgram(context, "curl");
  const { both, curl, folder, open, restart, run, stop } = await home();
  await run("service forward notes --listen 9090");
  await open();
  await restart(buildRelease(lastRelease));
  await expect.poll(both, soon).toEqual(["notes", "notes"]);
  await expect.poll(() => curl("127.0.0.1:9090", [], laptop), soon).toBe("notes");
  await run("service forward notes --listen 9091");
  await restart();
  expect(await both()).toEqual(["notes", "notes"]);

  const [backup, restored] = [join(folder, "backup"), join(folder, "restored")];
  await run("backup", backup);
  await stop();
  expect(await runPiped(["restore", backup], restored)).toMatchObject({ code: 0 });
  await restart(root, restored);
  await expect.poll(both, soon).toEqual(["notes", "notes"]);

  // The recorded file names this LAN and its router, but comes from another machine.
  const path = join(restored, "lan.json");
  const withoutMachine = (): string => readFileSync(path, "utf8").replaceAll(/"\w{64}"/g, '""');
  const written = withoutMachine();
  await stop();
  copyFileSync(join(import.meta.dirname, "lan-1.json"), path);
  chmodSync(path, 0o600);
  expect(JSON.parse(withoutMachine())).toEqual(JSON.parse(written));
  await restart();
  expect(await both()).toEqual([closed, closed]);
  expect(await run("service ls")).toMatch(/8080 is closed: it was opened on another machine/);
  await open();
  expect(await both()).toEqual(["notes", "notes"]);
});

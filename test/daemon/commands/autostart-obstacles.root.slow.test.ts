/** What commands say when a real systemd cannot, or must not, run the daemon. */
import { expect, test } from "vitest";
import { dataDirPaths } from "../../../src/host/data-dir/data-dir.ts";
import { packageIn } from "../../../src/net/public-dht/package.ts";
import { skipAllFor } from "../../support/skipping.ts";
import { home, startUserSystemd, userSystemdProblem } from "../../support/user-systemd.ts";

skipAllFor(userSystemdProblem());

const patient = { timeout: 180_000 };
const dataDir = `${home}/.local/share/coterie`;
const says = (code: number, text: string): object => ({ code, err: expect.stringContaining(text) });

test("a daemon in the background is supervised, or the command says why not", patient, async () => {
  const machine = await startUserSystemd();
  await machine.systemctl("mask", "coterie");
  expect(await machine.coterie("autostart", "on")).toMatchObject(says(1, "unmask"));
  await machine.sh("systemctl --user unmask coterie; coterie autostart on; coterie down");
  for (const [command, reason] of [
    ["env -u XDG_RUNTIME_DIR coterie up -d", "cannot be reached"],
    ["COTERIE_LOG_LEVEL=debug coterie up -d --no-mdns", "without --no-mdns, COTERIE_LOG_LEVEL"],
    ["coterie leave --yes; coterie up -d", "does not create nodes"],
  ] as const) {
    expect(await machine.run("sh", "-ec", command)).toMatchObject(says(0, reason));
    expect(await machine.sh("coterie autostart status; coterie down")).toContain("not supervised");
  }
  expect(await machine.sh("coterie up -d --json")).toContain('"supervised":true');
  expect((await machine.run("env", `HOME=${home}/other`, "coterie", "down")).code).toBe(3);
  expect(await machine.sh("coterie autostart off")).toContain("running under systemd");
  await machine.sh("coterie down");
  expect(await machine.show()).toMatchObject({ LoadState: "not-found" });
});

test("after autostart off, a daemon stays supervised until the logout", patient, async () => {
  const machine = await startUserSystemd();
  await machine.sh("coterie up -d; coterie autostart on");
  await machine.systemctl("start", "--no-block", "coterie");
  expect(await machine.sh("coterie autostart status")).toContain("not supervised");
  await machine.sh("coterie down; coterie up -d; coterie autostart off");
  await machine.systemctl("kill", "--signal=KILL", "coterie");
  await expect
    .poll(() => machine.show(), { timeout: 60_000, interval: 500 })
    .toMatchObject({ NRestarts: "1", ActiveState: "active" });
  await machine.logOut();
  expect(await machine.sh("journalctl --user-unit coterie")).toContain("SIGTERM");
});

test("a start that fails is explained, and creates no node", patient, async () => {
  const machine = await startUserSystemd();
  await machine.sh(`coterie autostart on; coterie down; mv ${dataDir} away`);
  expect(await machine.coterie("up", "-d")).toMatchObject(says(1, "is retrying: there is no node"));
  for (const words of [["up"], ["up", "-d", "--no-mdns"], ["autostart", "on"]])
    expect(await machine.coterie(...words)).toMatchObject(says(1, "mount that disk"));
  expect(await machine.sh("coterie logs")).toContain("there is no node");
  await machine.sh(`coterie down; mv -T away ${dataDir}; echo 'nmae = 1' >${dataDir}/config.toml`);
  expect(await machine.coterie("up", "-d")).toMatchObject(says(2, "nmae"));
  expect(await machine.coterie("status")).toMatchObject(says(3, "has given up"));
  expect((await machine.coterie("doctor")).out).toContain("has given up");
});

test(
  "starts report a missing hyperdht package, and a setting that they save",
  patient,
  async () => {
    const machine = await startUserSystemd();
    await machine.sh("coterie init; coterie config set network.publicDhtBootstrap 127.0.0.1:1");
    await machine.sh("coterie config set network.publicDht true");
    expect(await machine.coterie("up", "-d")).toMatchObject(says(0, "public-dht install"));
    expect(await machine.coterie("restart")).toMatchObject(says(1, "keeps running"));
    await machine.sh('mkdir -p "$1"', packageIn(dataDirPaths(dataDir).hyperdht));
    expect(await machine.coterie("up", "-d", "--public-dht")).toMatchObject(says(1, "is saved"));
  },
);

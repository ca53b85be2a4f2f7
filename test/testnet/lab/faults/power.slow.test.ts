import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryTestnetDir } from "../../../../testnet/run/steps/temporary-testnet.ts";
import { dropUnflushed, mapFiles, tmpdirForPower } from "../../../../testnet/lab/faults/power.ts";
import { powerObstacle } from "../../../../testnet/lab/faults/unflushed.ts";
import { hasProcess } from "../../../../testnet/lab/processes/nodes.ts";
import { programDir } from "../../../../testnet/lab/record/testnet.ts";
import { skipAllFor, skipFor } from "../../../support/skipping.ts";
import { slowTest } from "../../../../harness/suite.ts";
import { patient, Testnet } from "../../../support/testnet.ts";
import { start } from "../../start-command.ts";

skipAllFor(powerObstacle(tmpdirForPower()));

/** The kernel may write any file back at any time, and then there is nothing to lose. */
const despiteWriteback = { ...patient, retry: 3 };
const data = Buffer.alloc(65_536, "x");
const programOnly = ["-n", "2", "--no-daemon", "--net", "loopback", "--program"];

function ownDir(dir = temporaryTestnetDir({ power: true })): string {
  onTestFinished(() => fs.rmSync(dir, { recursive: true, force: true }));
  return dir;
}

test("only unflushed data of the node's own files is lost", despiteWriteback, async () => {
  const dir = ownDir();
  const at = (name: string): string => join(programDir(dir, 0), name);
  fs.mkdirSync(at("deep"), { recursive: true });
  for (const name of ["flushed", "appended", "overwritten"])
    fs.writeFileSync(at(name), data, { flush: true });
  for (const name of ["reserved", "unused"]) execFileSync("fallocate", ["-l", "65536", at(name)]);
  fs.appendFileSync(at("appended"), data);
  for (const name of ["overwritten", "reserved"]) fs.writeFileSync(at(name), data, { flag: "r+" });
  const odd = "deep/é \n 0: 0.. 9: delalloc";
  fs.writeFileSync(at(odd), data, { mode: 0o400 });
  for (const name of ["../hard", "../soft"]) fs.writeFileSync(at(name), data);
  fs.linkSync(at("../hard"), at("hard"));
  fs.symlinkSync(at("../soft"), at("soft"));

  const lost = await dropUnflushed(await mapFiles(dir, [0]));
  const losses = ["appended", odd, "reserved"].map((name) => ({
    node: 0,
    path: at(name),
    bytes: data.length,
  }));
  expect(new Set(lost)).toEqual(new Set(losses));
  for (const name of ["flushed", "appended", "overwritten", "hard", "soft"]) {
    expect(fs.readFileSync(at(name)).equals(data), name).toBe(true);
  }
  expect(fs.readFileSync(at("reserved")).equals(Buffer.alloc(data.length))).toBe(true);
  expect(fs.statSync(at(odd))).toMatchObject({ size: 0, mode: 0o100400 });
});

test(
  "kill --power says what it dropped, and a server with a pid file restarts",
  despiteWriteback,
  async () => {
    const testnet = new Testnet(ownDir(), { PATH: `${dirname(process.execPath)}:/usr/bin:/bin` });
    const server =
      'cd "$COTERIE_FOLDER"; kill -0 $(readlink pid) && exit 1; ln -sf $$ pid; exec sleep 999';
    await testnet.json("up", ...programOnly, server);
    const files = [0, 1].map((node) => join(programDir(testnet.dir, node), "data"));
    for (const file of files) fs.writeFileSync(file, data);
    await testnet.json("kill", "1");
    const { out } = await testnet.run("kill", "0", "--power");
    expect(out).toContain("dropped 65,536 bytes from 1 file\n  node-0.program/data");
    expect(files.map((file) => fs.statSync(file).size)).toEqual([0, data.length]);
    await testnet.json("start", "0-1");
  },
);

slowTest("an open file that was truncated loses its data too", despiteWriteback, async () => {
  const testnet = new Testnet(ownDir());
  const server = 'cd "$COTERIE_FOLDER"; echo old >log; exec >log; echo written; exec sleep 999';
  await testnet.json("up", ...programOnly, server);
  const log = join(programDir(testnet.dir, 0), "log");
  // Only the size is polled, since a reader's close would flush the file.
  await expect.poll(() => fs.statSync(log).size).toBe("written\n".length);
  await testnet.json("kill", "0", "--power");
  expect(fs.statSync(log).size).toBe(0);
});

slowTest("on tmpfs it is refused, and nothing is killed", patient, async () => {
  const testnet = new Testnet(ownDir(fs.mkdtempSync("/dev/shm/coterie-")));
  await testnet.json("up", ...programOnly, "exec sleep 999");
  const { code, err } = await testnet.run("kill", "0-1", "--power");
  expect(err).toContain("cannot simulate a power failure: the file system of /dev/shm/");
  expect(code).toBe(6);
  expect(testnet.record.nodes.every(hasProcess)).toBe(true);
});

test("a temporary testnet avoids tmpfs if it needs power failures", () => {
  skipFor(powerObstacle("/var/tmp"));
  vi.stubEnv("TMPDIR", "/dev/shm");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(dirname(ownDir())).toBe(fs.realpathSync("/var/tmp"));
});

slowTest("a test names a power failure that dropped nothing", patient, async () => {
  const words = "test --net loopback --eventually true --faults power --seed 1 --for 1s --rate 100";
  const { last, said, seed } = await start([...words.split(" "), "--program", "sleep 600"]).ended;
  expect(last, said).toMatch(/^all checks held/);
  for (const text of [said, fs.readFileSync(`${seed}.html`, "utf8")])
    expect(text).toContain("faults without effect: power");
});

slowTest("daemons keep all kinds of acknowledged data", { timeout: 300_000 }, async () => {
  const testnet = new Testnet(ownDir());
  await testnet.json("up", "-n", "2");
  const words = ["--faults", "power", "--seed", "1", "--for", "3s", "--report", ownDir()];
  const report = await testnet.json<{ untried: string[] }>("chaos", ...words);
  expect(report).toMatchObject({ lost: [], crashes: [], inconclusive: null });
  expect(report.untried).not.toContain("power");
});

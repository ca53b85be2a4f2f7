/** Results of jobs and `files.quota`, on a daemon that runs its own jobs. */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable, Writable } from "node:stream";
import { expect, test } from "vitest";
import { main } from "../../../../src/cli/main.ts";
import type { Io } from "../../../../src/cli/output.ts";
import { commands } from "../../../../src/commands.ts";
import type { Content } from "../../../../src/features/files/content-store.ts";
import type { JobView } from "../../../../src/features/programs/jobs/submitter/routes.ts";
import { lendingRefusal } from "../../../../src/host/platform/refusals.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { slowTest } from "../../../../harness/suite.ts";

skipAllFor(lendingRefusal);

const MiB = 2 ** 20;
const writesFile = `head -c ${MiB} /dev/urandom > result`;
const prints = `head -c ${MiB} /dev/urandom`;

async function lender() {
  const network = await namedDaemons(["ann"]);
  const { daemons, folder, output, run } = network;
  await run("ann", "config set files.quota 8MiB");
  await run("ann", "config reload");
  await run("ann", "lend --to ann --unsandboxed ann --when always");
  const jobs = async (): Promise<JobView[]> =>
    (await daemons.get("ann")!.client.request("GET /v1/jobs")).jobs;
  /** Runs a script, and returns its job once that has ended. */
  const submit = async (line: string, script: string): Promise<JobView> => {
    await output("ann", `${line} -- sh -c`, script);
    await expect.poll(async () => (await jobs()).at(-1)?.state, soon).toBe("succeeded");
    return (await jobs()).at(-1)!;
  };
  const share = (bytes: number): Promise<string> => {
    writeFileSync(join(folder, "large"), randomBytes(bytes));
    return output("ann", "share add", join(folder, "large"));
  };
  return { ...network, jobs, share, submit };
}

test("delivered results make room for a share, and asking for one says that it was evicted", async () => {
  const { folder, output, run, share, submit } = await lender();
  const placed = await submit(`run --out ${join(folder, "out")}`, writesFile);
  const printed = await submit("run", prints);
  expect(await run("ann", `jobs show ${placed.id}`)).toMatch(/^files .*, delivered$/m);
  await run("ann", `share get ${placed.outcome!.files!.cid} -o`, join(folder, "again"));

  expect(await share(7.5 * MiB)).toMatch(/^baf\w+ +large$/m);

  const evicted = ({ id }: JobView): string =>
    `job ${id.slice(0, 8)} was delivered, and later evicted`;
  const get = `share get ${placed.outcome!.files!.cid} -o`;
  expect(await output("ann", `share cat ${(printed.outcome!.stdout as Content).cid}`)).toContain(
    evicted(printed),
  );
  expect(await output("ann", get, join(folder, "late"))).toContain(evicted(placed));
  expect(await output("ann", `jobs logs ${printed.id}`)).toContain(evicted(printed));
  expect(await run("ann", `jobs show ${placed.id}`)).toContain("delivered and then evicted");
});

test("small output counts as delivered once it is printed, also as JSON", async () => {
  const { submit } = await lender();
  expect((await submit("run --detach", "echo precious")).delivered).toBeUndefined();
  expect((await submit("run", "echo a; echo b >&2")).delivered).toEqual(["stdout", "stderr"]);
  expect((await submit("run --json", `${prints}; echo b >&2`)).delivered).toEqual(["stderr"]);
});

test("results that were not delivered stay until jobs rm, which the quota's advice leads to", async () => {
  const { folder, jobs, output, run, share, submit } = await lender();
  const taken = join(folder, "taken");
  mkdirSync(taken);
  writeFileSync(join(taken, "result"), "mine");
  const same = `yes | head -c ${MiB} > result`;
  const withFiles = [
    await submit("run --detach", same),
    await submit("run", writesFile),
    await submit(`run --out ${taken}`, writesFile),
  ];
  await submit(`run --out ${join(folder, "twin")}`, same);
  const unprinted = await submit("--json run", prints);

  expect(await share(6 * MiB)).toMatch(/the quota for files is full.* with: coterie .*usage;/);
  await run("ann", "share gc --cache");
  for (const { id, outcome } of withFiles) {
    await run("ann", `share get ${outcome!.files!.cid} -o`, join(folder, id));
    expect(statSync(join(folder, id, "result")).size).toBe(MiB);
  }
  await run("ann", `jobs logs ${unprinted.id}`);

  expect(await run("ann", "usage")).toContain("jobs rm --ended");
  expect(await output("ann", "jobs rm --ended")).toBe("removed 5 jobs\n");
  expect(await share(7.5 * MiB)).toMatch(/^baf\w+ +large$/m);

  const done = await submit("run", "true");
  const running = (await run("ann", "run --detach -- sleep 600")).trim();
  expect(await output("ann", `jobs rm ${done.id} ${running}`)).toMatch(/not ended.* jobs cancel/);
  expect(await output("ann", "jobs rm")).toContain("jobs rm --ended");
  expect(await output("ann", "jobs rm --ended")).toBe("removed 1 job\n");
  await run("ann", `jobs cancel ${running}`);
  await run("ann", `jobs rm ${running.slice(0, 6)}`);
  expect(await jobs()).toEqual([]);
});

slowTest("a restart keeps what was delivered apart from output whose reader had gone", async () => {
  const { folder, jobs, output, run, start, stop, submit } = await lender();
  const delivered = await submit("run", prints);
  const removed = await submit("run", prints);
  await run("ann", `jobs rm ${removed.id}`);
  const stderr = new Writable({ write: (_chunk, _encoding, done) => done() });
  const stdout = new Writable().destroy();
  const env = { COTERIE_DATA_DIR: join(folder, "ann") };
  const io = { stdin: Readable.from([]), stdout, stderr, env, script: "" };
  await main(["run", "--", "sh", "-c", prints], commands, io as unknown as Io);
  await stop("ann");
  await start("ann");

  await run("ann", `jobs logs ${delivered.id}`);
  await run("ann", "share gc --cache");
  expect((await jobs()).map(({ evicted }) => evicted)).toEqual([["stdout"], undefined]);
  expect(await output("ann", `jobs logs ${delivered.id}`)).toContain("later evicted");
  await run("ann", `jobs logs ${(await jobs())[1]!.id}`);
});

slowTest(
  "results that were delivered make room for those of later jobs on another member",
  async () => {
    const { folder, run } = await namedDaemons(["ann", "bob"]);
    await run("ann", "config set files.quota 10MiB");
    await run("ann", "config reload");
    await run("bob", "lend --to ann --unsandboxed ann --when always");
    for (const name of ["a", "b", "c", "d", "e"]) {
      const script = `head -c ${3 * MiB} /dev/urandom > ${name}`;
      const ended = run("ann", `run --out ${join(folder, "out")} -- sh -c`, script);
      await expect.poll(() => existsSync(join(folder, "out", name)), soon).toBe(true);
      await ended;
    }
  },
);

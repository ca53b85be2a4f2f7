import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { skipAllFor } from "../../../support/skipping.ts";
import { JobRunner, sandboxProblem } from "../../../../harness/jobs/run-job.ts";
import { isLinux } from "../../../../src/host/platform/os.ts";
import { sandboxCommand } from "../../../../src/features/programs/jobs/executors/sandbox.ts";

const folder = mkdtempSync(join(tmpdir(), "coterie-jobs-"));
const jobsFolder = join(folder, "jobs");
mkdirSync(jobsFolder);
const problem = await sandboxProblem(jobsFolder);
const jobs = new JobRunner(jobsFolder);

const secret = `secret-${process.pid}`;
writeFileSync(join(folder, "key"), secret);
process.env["TEST_SECRET"] = secret;
const abstractName = `coterie-test-${process.pid}`;
const servers: Server[] = [];
let port = 0;

async function listen(where: string | number): Promise<Server> {
  const server = createServer((socket) => socket.end(secret));
  servers.push(server);
  await new Promise<void>((resolve) => {
    if (typeof where === "string") server.listen(where, resolve);
    else server.listen(where, "127.0.0.1", resolve);
  });
  return server;
}

beforeAll(async () => {
  if (!isLinux) return;
  await listen(`\0${abstractName}`);
  port = ((await listen(0)).address() as AddressInfo).port;
});
afterAll(() => {
  for (const server of servers) server.close();
  delete process.env["TEST_SECRET"];
  rmSync(folder, { recursive: true, force: true });
});

/** What `script` prints in a sandbox; errors are part of it. */
const printed = (script: string): Promise<string> => jobs.outputOf(`exec 2>&1; ${script}; exit 0`);

describe("a job in a sandbox cannot", () => {
  skipAllFor(problem);

  test("read files of the daemon or its environment", async () => {
    const output = await printed(`cat ${folder}/key; cat /proc/*/environ; env; ls ${folder}`);
    expect(output).toContain(`${folder}/key: No such file`);
    expect(output).not.toContain(secret);
  });

  test("see other processes, users or names of the machine", async () => {
    expect(await printed("cat /proc/[0-9]*/comm")).toBe("bwrap\nsh\n");
    expect(await printed("cat /etc/passwd; uname -n")).toBe(
      "job:x:1000:1000:job:/tmp:/bin/sh\njob\n",
    );
    const places = "/home /root /run /var /sys /boot /etc/shadow /etc/hostname /etc/machine-id";
    expect(await printed(`ls -d ${places} 2>/dev/null`)).toBe("");
  });

  test("use the descriptors of its set-up, or change the files that they have passed", async () => {
    expect(await printed("ls /proc/$$/fd")).not.toMatch(/^[3-9]$/m);
    const script = "for f in passwd group hosts nsswitch.conf; do [ -s /etc/$f ] || echo $f";
    expect(await printed(`${script}; chmod u+w /etc/$f 2>/dev/null && echo $f; done`)).toBe("");
  });

  test("connect to servers of the machine", async () => {
    const connect = (kind: string, options: string): string =>
      `perl -MIO::Socket::${kind} -e 'my $s = IO::Socket::${kind}->new(${options}); print $s ? <$s> : "none "'`;
    const tcp = connect("INET", `"127.0.0.1:${port}"`);
    const unix = connect("UNIX", `Peer => "\\0${abstractName}"`);
    expect(await printed(`${tcp}; ${unix}`)).toBe("none none ");
    const options = { isUnsandboxed: true };
    expect(await jobs.outputOf(`${tcp}; ${unix}`, options)).toBe(secret + secret);
  });

  test("gain rights, by programs of root or as root of a user namespace", async () => {
    expect(await printed("grep -E 'NoNewPrivs|CapEff|CapBnd' /proc/self/status")).toBe(
      "CapEff:\t0000000000000000\nCapBnd:\t0000000000000000\nNoNewPrivs:\t1\n",
    );
    expect(await printed("unshare --user true && echo root")).not.toContain("root");
  });

  test("write anywhere but in its working directory and /tmp", async () => {
    const places = "/ /dev /etc /usr /proc/sys/kernel/domainname";
    expect(await printed(`for f in ${places}; do [ -w $f ] && echo $f; done`)).toBe("");
    expect(await printed("touch /tmp/a b && echo yes")).toBe("yes\n");
  });

  test("use keys of the user, or memory that belongs to no process", async (context) => {
    context.skip(process.arch !== "x64", "this processor is not x64");
    const [keyctl, memfdCreate, shmget] = [250, 319, 29];
    for (const call of [keyctl, memfdCreate, shmget]) {
      const output = await printed(`perl -e 'print syscall(${call}, 0, 0, 0), " $!"'`);
      expect(output).toBe("-1 Function not implemented");
    }
  });

  test("end processes of others, or leave its own running", async () => {
    const name = `sleep ${process.pid}.5`;
    expect(await printed(`setsid ${name} & kill -9 -1; ${name} & echo alive`)).toBe("alive\n");
    const isRunning = await jobs.outputOf(`pgrep -fx '${name}' || true`, { isUnsandboxed: true });
    expect(isRunning).toBe("");
  });
});

test("a data directory inside /usr is hidden by a later mount", () => {
  const job = { folder, inputs: [], command: ["true"], cpus: 1, memoryBytes: 1, diskBytes: 1 };
  const words = sandboxCommand({ ...job, programFolders: [], dataDirs: ["/usr/local/var/node"] });
  expect(words.join(" ")).toMatch(/--ro-bind \/usr \/usr .*--tmpfs \/usr\/local\/var\/node /);
});

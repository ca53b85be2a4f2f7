/** Ordinary tools give the same result in a job as here. `COTERIE_TEST_BUILDS=2b4864b` runs the jobs on that release. */
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { sandboxRefusal } from "../../../../src/host/platform/refusals.ts";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import { type DaemonProcess, launchDaemon } from "../../../../harness/daemon-process.ts";
import { needsProgram, skipAllFor } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

skipAllFor(sandboxRefusal);
const folder = mkdtempSync(join(realpathSync(tmpdir()), "coterie-tools-"));
const [project, dataDir] = [join(folder, "proj"), join(folder, "node")];
const build = testedBuild();
let daemon: DaemonProcess | undefined;

/** The source is half a second newer than its target, which sorts after it. */
const files = [
  ["Makefile", "out.txt: in.txt\n\tcp in.txt out.txt\n", 0o644, 1_500_000_000],
  ["in.txt", "new\n", 0o600, 1_600_000_000.75],
  ["out.txt", "old\n", 0o664, 1_600_000_000.25],
  ["run.sh", "#!/bin/sh\necho ran\n", 0o750, 1_400_000_000],
  ["main.c", '#include <stdio.h>\nint main() { puts("c"); }\n', 0o444, 1_400_000_000],
  [
    "Main.java",
    'class Main { public static void main(String[] a) throws Exception { System.out.println(java.net.InetAddress.getByName(a[0]).isLoopbackAddress() + " é"); } }',
    0o644,
    1_400_000_000,
  ],
] as const;

beforeAll(async () => {
  if (sandboxRefusal !== undefined) return;
  mkdirSync(project);
  for (const [name, text, mode, seconds] of files) {
    writeFileSync(join(project, name), text);
    chmodSync(join(project, name), mode);
    utimesSync(join(project, name), seconds, seconds);
  }
  daemon = await launchDaemon({ dataDir, build });
  await coterie(["lend", "--to", "all", "--when", "always"], { dataDir, build });
});

afterAll(async () => {
  await daemon?.kill();
  rmSync(folder, { recursive: true, force: true });
});

const inJob = (script: string) =>
  coterie(["run", "--retries", "0", "--in", project, "--", "sh", "-ec", script], {
    dataDir,
    build,
    endsWithinMs: 120_000,
  });

/** The tests run without a network, where this machine's own name may lead nowhere. So `$host` is that only in a job. */
const scripts = {
  make: "cp -a proj b; make -s -C b; cat b/out.txt",
  gcc: "gcc proj/main.c -o main; ./main",
  git: "cp -a proj b; cd b; git init -q; git add .; git $identity commit -qm first; git ls-files -s",
  tar: "cd proj; tar c --numeric-owner --owner=0 --group=0 * | tar tv --full-time --utc",
  gzip: "gzip -c proj/in.txt | od -An -tx1",
  rsync: "rsync -a proj/ b; stat -c '%a %Y %n' b/*",
  stat: "stat -c '%a %.3Y %s %n' proj/*; proj/run.sh",
  find: "find proj -type f -newer proj/out.txt; find proj -type f -perm -100",
  python3: `python3 -c "import getpass, multiprocessing, os, pwd, socket, tempfile
print(socket.gethostbyname('$host')[:4], getpass.getuser() == pwd.getpwuid(os.getuid()).pw_name)
print(multiprocessing.Pool(2).map(abs, [-1]), tempfile.TemporaryFile().write(b'x'))"`,
  java: 'java proj/Main.java "$host"',
  ffmpeg: "ffmpeg -v error -f lavfi -i testsrc=d=0.2:s=64x48 -f framemd5 - | tail -1",
  perl: `perl -MSocket -le 'print((inet_ntoa inet_aton shift) =~ /^127/, !!getpwuid $<)' "$host"`,
  openssl:
    "openssl req -x509 -newkey ed25519 -nodes -subj /CN=x -keyout key 2>/dev/null | openssl x509 -noout -subject",
  sort: "printf 'b\\nÉ\\nA\\n' | sort -T /tmp | wc -m",
  awk: `awk '{ print toupper($0) > "/dev/stdout" }' proj/in.txt`,
  id: 'test "$(id -un)" = "$(stat -c %U proj/in.txt)"; getent hosts "$host" >/dev/null; echo mine',
};

test.for(Object.entries(scripts))("%s", async ([program, script], context) => {
  needsProgram(context, program);
  const cwd = temporaryFolder();
  execFileSync("cp", ["-a", project, cwd]);
  const env = { PATH: "/usr/local/bin:/usr/bin:/bin", HOME: cwd, LANG: "C.UTF-8" };
  const here = `host=localhost identity='-c user.name=me -c user.email=me@example.org'; ${script}`;
  const out = execFileSync("sh", ["-ec", `(${here}) | cat`], { cwd, env, encoding: "utf8" });
  expect(out).not.toBe("");
  expect(await inJob(`host=$(uname -n); ${script}`)).toMatchObject({ code: 0, out });
});

test("a job is told of the limits for files and for processes", async () => {
  const large = await inJob("truncate -s 3G /tmp/large");
  expect(large.err).toMatch(/more than 2.5 GiB to disk on .*files\.quota/);
  const many = await inJob("for i in $(seq 600); do sleep 60 & done");
  expect(many.err).toContain("512 processes");
});

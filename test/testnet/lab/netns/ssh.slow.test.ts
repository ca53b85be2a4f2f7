import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { coterieJson } from "../../../../harness/coterie-command.ts";
import { root } from "../../../../harness/daemon-process.ts";
import { namespacesRefusal } from "../../../support/namespaces.ts";
import { needsProgram } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { launcher, patient, Testnet } from "../../../support/testnet.ts";

const run = promisify(execFile);
const sshd = "/usr/sbin/sshd";

test(
  "with the guide's configuration, ssh and rsync reach the chosen provider behind NAT",
  patient,
  async ({ skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    for (const program of ["ssh", "rsync", sshd]) needsProgram({ skip }, program);
    if (process.getuid?.() === 0) mkdirSync("/run/sshd", { recursive: true });
    const [testnet, cwd] = [new Testnet(), temporaryFolder()];
    await testnet.json("up", "-n", "4", "--net", "netns", "--nat", "none,hard,easy,hard");
    const [, laptop, ...servers] = testnet.record.nodes;
    await run("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", "key"], { cwd });
    for (const { name, dataDir } of servers) {
      const options = [
        `HostKey=${cwd}/key`,
        `AuthorizedKeysFile=${cwd}/key.pub`,
        "StrictModes=no",
        `SetEnv=WHO=${name}`,
      ];
      const server = createServer({ pauseOnConnect: true }, (socket) => {
        spawn(sshd, ["-i", "-f", "/dev/null", ...options.map((each) => `-o${each}`)], {
          stdio: [socket, socket, "ignore"],
        });
        socket.destroy();
      }).listen(join(cwd, name));
      onTestFinished(() => void server.close());
      await coterieJson(["service", "expose", "ssh", "--unix", join(cwd, name), "--allow", "all"], {
        dataDir,
      });
    }
    await testnet.json("converge");

    const [lines] = /^Host \*\.coterie\n[^`]+/m.exec(
      readFileSync(join(root, "docs/guides/services.md"), "utf8"),
    )!;
    const keys =
      "IdentityFile key\nBatchMode yes\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nLogLevel ERROR\n";
    writeFileSync(
      join(cwd, "config"),
      lines.replace("ProxyCommand coterie", `ProxyCommand '${process.execPath}' '${launcher}'`) +
        keys,
    );
    const here = { cwd, env: { PATH: process.env["PATH"], COTERIE_DATA_DIR: laptop!.dataDir } };
    for (const name of ["node-3", "node-3", "node-2"])
      expect(
        await run("ssh", ["-F", "config", `${name}.coterie`, "echo $WHO"], here),
      ).toMatchObject({ stdout: `${name}\n` });
    const bytes = randomBytes(8_000_000);
    writeFileSync(join(cwd, "file"), bytes);
    await run("rsync", ["-e", "ssh -F config", "file", `node-3.coterie:${cwd}/there`], here);
    await run("rsync", ["-e", "ssh -F config", `node-3.coterie:${cwd}/there`, "back"], here);
    expect(readFileSync(join(cwd, "back")).equals(bytes)).toBe(true);
  },
);

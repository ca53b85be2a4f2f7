/** A real systemd runs the daemon on a Node that is then deleted, as by `nvm uninstall`. */
import { expect, test } from "vitest";
import { skipAllFor } from "../../support/skipping.ts";
import { home, startUserSystemd, userSystemdProblem } from "../../support/user-systemd.ts";

skipAllFor(userSystemdProblem());

const patient = { timeout: 180_000 };
const node = `coterie --data-dir '${home}/my node'`;
const remedy = (start: string): string => `run: ${node} down; then: ${node} ${start}`;
const addOldNode = "install -D /opt/bin/node old/node";
const onOldNode = `old/node /opt/bin/${node}`;

test("status and restart give the commands that bring autostart back", patient, async () => {
  const machine = await startUserSystemd();
  await machine.write("secret", "correct horse battery staple\n");
  await machine.sh(`${addOldNode}; mkdir backups; ${node} init; ${node} passphrase set <secret`);
  await machine.sh(`COTERIE_PASSPHRASE_FILE=secret ${onOldNode} autostart on`);
  await machine.sh(`${onOldNode} backup --every 1d --to backups; rm old/node`);
  for (const line of ["status", "status --check", "restart"]) {
    const output = await machine.sh(`${node} ${line} 2>&1 || true`);
    expect(output.split(remedy("autostart on")), `${line}: ${output}`).toHaveLength(2);
    expect(output).not.toContain("up --detach");
  }
  const checks = await machine.sh(`${node} doctor 2>&1 || true`);
  expect(checks).toContain(remedy("autostart on"));
  expect(checks).not.toContain("up --detach");

  await machine.sh(`${node} down; ${node} autostart on`);
  await machine.logOut();
  await machine.logIn();
  expect(await machine.sh(`${node} autostart status`)).toContain("running under systemd");
  expect(await machine.sh(`${node} status`)).not.toContain("autostart on");
  await machine.sh(`rm backups/*; ${node} schedule run backup`);
  await expect.poll(() => machine.sh("ls backups"), { timeout: 30_000 }).toMatch(/\.backup$/);
});

test("a daemon that runs beside such an entry warns of it", patient, async () => {
  const machine = await startUserSystemd();
  await machine.sh(`${addOldNode}; ${onOldNode} autostart on; ${node} down; rm old/node`);
  expect(await machine.sh(`${node} status 2>&1 || true`)).toContain(`run: ${node} autostart on`);
  for (const line of ["up --detach", "status", "restart"])
    expect(await machine.sh(`${node} ${line} 2>&1`), line).toContain(remedy("autostart on"));
});

test("without autostart, restart advises a start in the background", patient, async () => {
  const machine = await startUserSystemd();
  await machine.sh(`${addOldNode}; ${onOldNode} up --detach; rm old/node`);
  for (const line of ["status", "restart"])
    expect(await machine.sh(`${node} ${line} 2>&1 || true`), line).toContain(remedy("up --detach"));
});

/** Members that were never online at the same time find each other without a third. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { coterie } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { connected, joining } from "../../harness/daemon-pair.ts";
import { type DaemonProcess, until } from "../../harness/daemon-process.ts";
import { freePort } from "../support/free-port.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

async function stop(daemon: DaemonProcess): Promise<void> {
  daemon.askToStop();
  await daemon.ended;
}

/** Bob joins Ann and stops; then Cat joins Ann, and both stop. Without rendezvous ports, since all three have one IP here. */
async function apart(bobsPort: number) {
  const folder = temporaryFolder();
  const start = async (name: string, words: string[] = []) => {
    const dataDir = join(folder, name);
    await coterie(["config", "set", "network.rendezvousPort=false"], { dataDir });
    return daemonOfTest({ dataDir, words: ["--name", name, ...words] });
  };
  const ann = await start("ann");
  const ticket = await joining(ann);
  const bob = await start("bob", [...ticket, "--listen", `127.0.0.1:${bobsPort}`]);
  await connected(ann, bob);
  await coterie(["sync"], bob.info);
  await stop(bob);
  const cat = await start("cat", ticket);
  await until("Cat knows Bob", async () => {
    const { members } = await cat.client.request("GET /v1/members");
    return members.some(({ name }) => name === "bob");
  });
  await stop(ann);
  return { start, cat };
}

test.each(["keeps running", "restarts"])(
  "Cat finds Bob at his last address: she %s",
  async (how) => {
    const port = await freePort();
    const { start, cat } = await apart(port);
    if (how === "restarts") await stop(cat);
    const bob = await start("bob", ["--listen", `127.0.0.1:${port}`]);
    await connected(bob, how === "restarts" ? await start("cat") : cat);
  },
);

test("if both have moved, a plain member dials the address that its user types", async () => {
  const { start, cat } = await apart(await freePort());
  await stop(cat);
  const port = await freePort();
  await start("bob", ["--listen", `127.0.0.1:${port}`]);
  const { info } = await start("cat");
  const run = (line: string) => coterie(line.split(" "), info);
  expect(await run("peers --find bob")).toMatchObject({
    err: expect.stringMatching(/bob is known at \S+, but unreachable/),
  });
  expect((await run("doctor")).out).toContain("ping MEMBER --address HOST");
  expect(await run("ping bob -c 1 --address 1.2.3")).toMatchObject({ code: 2 });
  expect(await run(`ping bob -c 1 --address localhost:${port}`)).toMatchObject({ code: 0 });
});

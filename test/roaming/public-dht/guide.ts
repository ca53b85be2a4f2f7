/** Two users in the lab first fail without the public DHT, and then follow its guide. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { root } from "../../../harness/daemon-process.ts";
import {
  DhtLab,
  type Installation,
  replicate,
  until,
} from "../../../harness/roaming/public-dht/lab.ts";

export async function followGuide(installation: Installation): Promise<void> {
  const guide = readFileSync(join(root, "docs/guides/public-dht.md"), "utf8");
  // The lab has no registry, so the caller has run that one command.
  const [invite = "", accept = "", turnOff = ""] = Array.from(
    guide.replaceAll(/^coterie public-dht install\n/gm, "").matchAll(/^```sh\n(.*?)^```/gms),
    ([, block]) => `set -e\n${block}`,
  );
  await using lab = await DhtLab.create(installation, ["easy", "easy"]);
  const [ann, bob] = lab.pair;

  await ann.run("coterie up --detach");
  const failed = await bob.attempt("coterie up --detach --join", await ann.run("coterie invite"));
  expect(failed.code).toBe(5);
  expect(failed.stderr).toContain("--public-dht");
  for (const laptop of lab.pair) expect(await laptop.children()).not.toContain("dht-child");
  await Promise.all(lab.pair.map((laptop) => laptop.run("coterie down")));
  for (const home of [0, 1]) expect((await lab.traffic(home)).dht).toBe(0);

  const { stdout, stderr } = await ann.attempt(invite);
  expect(stderr).toContain("up --public-dht --join");
  expect(await bob.run(accept, stdout.trim().split("\n").at(-1))).toContain("\tpublic-dht\t");
  expect(await bob.children()).toContain("dht-child");
  await replicate(ann, bob);

  process.kill((await bob.dht())!.pid!, "SIGKILL");
  await replicate(ann, bob);

  await bob.run(turnOff);
  expect(await bob.dht()).toBeUndefined();
  await until("the child has ended", async () => !(await bob.children()).includes("dht-child"));
}

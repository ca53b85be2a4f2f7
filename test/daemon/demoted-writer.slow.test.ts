import { expect, test } from "vitest";
import { foundGroup, switchOff, switchOn } from "../support/laptops.ts";
import { soon } from "../support/named-daemons.ts";
import {
  createNamespace,
  expectPrivateKeys,
  showCopy,
  untilCollected,
} from "../support/private-copies.ts";

test("a reader that may write again after five weeks brings back its unsent key, but no deleted one", async (context) => {
  const [ann, bob] = await foundGroup(context, ["ann", "bob"], { firstPort: 17_861 });
  await createNamespace("@p", "--write bob", ann, bob);
  await bob.run("kv put gone v -n @p");
  await expectPrivateKeys("@p", ["gone"], ann, bob);
  await ann.stop();
  await bob.run("kv put unsent v -n @p");
  await bob.stop();
  await ann.start(0);
  await ann.run("namespace allow @p bob --read");
  await bob.start(0);
  await expect.poll(() => showCopy(bob, "@p"), soon).toMatchObject({ setAside: ["@p.old-1"] });
  await ann.run("kv del gone -n @p");
  await expectPrivateKeys("@p", [], ann, bob);
  await switchOff(ann, bob);
  await switchOn(35, ann, bob);
  await untilCollected("@p", ann, bob);
  await ann.run("namespace allow @p bob --write");
  await expect.poll(() => ann.keys("@p"), soon).toContain("unsent");
  await expectPrivateKeys("@p", ["unsent"], ann, bob);
  // The deletion was signed again, with the timestamp of the value.
  const history = async () => (await ann.attempt("kv history gone -n @p")).out;
  await expect.poll(history, soon).toMatch(/unknown.*\(deleted\)/);
});

/** A command does not act on an answer if what it showed has changed while its question was open. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { keeperGroup } from "../features/files/keepers/group.ts";
import { runOnTerminal } from "../../harness/cli-terminal.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";

/** Agrees to the command's question after `meanwhile`. Resolves with the exit code and the messages, as one line. */
async function agreeAfter(
  dataDir: string,
  line: string,
  meanwhile: () => Promise<unknown> = () => Promise.resolve(),
): Promise<string> {
  const typed = (): Promise<string> => meanwhile().then(() => "yes\n");
  const { code, err } = await runOnTerminal(line.split(" "), dataDir, typed);
  return `${code} ${err.replaceAll(/\s+/g, " ")}`;
}

const refused = /^1 .*nothing was done, since .* has changed meanwhile/;

test("council recover, when a survivor stops", async () => {
  const { folder, output, run, stop } = await namedDaemons(["ann", "bob", "cat", "dan"]);
  await run("ann", "council create main --voters ann,bob,cat,dan");
  await run("ann", "cas put deployed v1");
  for (const name of ["cat", "dan"]) await stop(name);
  const recover = (meanwhile?: () => Promise<void>): Promise<string> =>
    agreeAfter(join(folder, "ann"), "council recover main --voters ann", meanwhile);
  expect(await recover(() => stop("bob"))).toMatch(refused);
  expect(await output("ann", "council ls")).toContain("dan");
  expect(await recover()).toMatch(/^0 .*may be stale/);
});

test("members remove, when the member gets another last copy", async () => {
  const { folder, run, untilPrints } = await namedDaemons(["ann", "bob"]);
  const create = async (name: string): Promise<void> => {
    await run("bob", `namespace create ${name}`);
    await run("bob", `kv put -n ${name} key 1`);
    await run("bob", "sync -n default");
  };
  const remove = (meanwhile?: () => Promise<void>): Promise<string> =>
    agreeAfter(join(folder, "ann"), "members remove bob", meanwhile);
  await create("@first");
  const said = await remove(() => create("@second"));
  expect(said).toMatch(refused);
  expect(said).toMatch(/now at risk too: @second/);
  await untilPrints("ann", "members", /bob.*alive/);
  expect(await remove()).toMatch(/^0 /);
});

test("keeper rm, when the sealed copy becomes the last one", async () => {
  const { folder, output, run, untilPrints } = await keeperGroup(["ann", "bob"]);
  await run("ann", "namespace create @pay --write bob");
  await run("ann", "keeper add @pay vps");
  await untilPrints("bob", "keeper ls", "@pay");
  await run("bob", "namespace join @pay");
  await run("bob", "sync -n @pay --with vps");
  await run("ann", "namespace purge @pay --yes");
  await expect.poll(() => output("ann", "keeper rm @pay vps"), soon).not.toContain("only copy");
  const said = await agreeAfter(join(folder, "ann"), "keeper rm @pay vps", () =>
    run("ann", "members remove bob --yes"),
  );
  expect(said).toMatch(refused);
  expect(await run("ann", "keeper ls")).toContain("@pay");
});

test("network root-key, when the node has a new network", async () => {
  const { folder, run, start, stop } = await namedDaemons(["ann"]);
  const ann = join(folder, "ann");
  const said = await agreeAfter(ann, "network root-key", async () => {
    await stop("ann");
    await run("ann", "leave --yes");
    await start("ann");
  });
  expect(said).toMatch(refused);
  expect(await agreeAfter(ann, "network root-key")).toMatch(/^0 .*Deleted/);
});

test("join, when the node gets another last copy", async () => {
  const [{ folder, run }, other] = await Promise.all([
    namedDaemons(["ann"]),
    namedDaemons(["bob"]),
  ]);
  const ticket = (await other.run("bob", "invite")).trim();
  await run("ann", "kv put key 1");
  const said = await agreeAfter(join(folder, "ann"), `join ${ticket} --set-aside`, async () => {
    await run("ann", "namespace create @pay");
    await run("ann", "kv put -n @pay key 1");
  });
  expect(said).toMatch(refused);
  expect(await run("ann", "kv get -n @pay key")).toBe("1\n");
});

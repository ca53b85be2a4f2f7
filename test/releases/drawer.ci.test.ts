/** A laptop on 0.5.0 has lain in a drawer with unsent writes, while the others were upgraded. */
import { expect, test, type TestContext } from "vitest";
import { decodeTicket, encodeTicket } from "../../src/core/ticket.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { joining } from "../../harness/daemon-pair.ts";
import { root } from "../../harness/daemon-process.ts";
import { installCopy } from "../support/installed-copy.ts";
import { inSync, type Laptop, meetOn, switchOff } from "../support/laptops.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";
import { createNamespace, untilCopiesEqual } from "../support/private-copies.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { oldLaptops } from "./old-laptops.ts";

const namespaces = ["default", "@p"];
const writes = (key: string): string[] => [
  `kv put ${key} v`,
  `kv put --multi ${key} v`,
  `counter add ${key} 5`,
  `set add ${key} fig`,
  `log append ${key} item`,
  `record set ${key} title=paint`,
];

async function runAll(laptop: Laptop, lines: readonly string[]): Promise<void> {
  for (const ns of namespaces) for (const line of lines) await laptop.run(`${line} -n ${ns}`);
}

async function writeAllTypes(laptop: Laptop, key: string): Promise<void> {
  await runAll(laptop, writes(key));
  const json = { edits: [[0, 0, "text"]] } as const;
  for (const ns of namespaces)
    await laptop.daemon.client.request("POST /v1/doc/{ns}/{key}/edit", { ns, key, json });
}

async function exported(laptop: Laptop): Promise<string[]> {
  const lines = (await laptop.attempt("export")).out.trimEnd().split("\n").slice(1, -1);
  return lines.map((line) => JSON.parse(line)).map((e) => `${e.namespace} ${e.key} ${e.type}`);
}

const drawer = (context: TestContext) =>
  oldLaptops(context, {
    name: "drawer",
    release: "db03673",
    firstPort: 17_961,
    members: ["ann", "laptop"],
    async write([ann, laptop]) {
      await createNamespace("@p", "--write all", ann, laptop);
      await writeAllTypes(ann, "gone");
      await inSync(ann, laptop);
      await untilCopiesEqual("@p", ann, laptop);
      await ann.stop();
      await writeAllTypes(laptop, "unsent");
    },
  });

test("it is refused with advice, and once upgraded brings its writes and nothing deleted", async (context) => {
  const [ann, laptop] = await drawer(context);
  await ann.start(1);
  const nouns = ["kv", "counter", "log", "record", "doc"];
  const deletions = nouns.map((noun) => `${noun} del gone`);
  await runAll(ann, [...deletions, "kv del --multi gone", "set rm gone fig"]);
  await switchOff(ann);
  await meetOn([35], ann);
  await ann.start(70);

  // This build stands in for a refused release. Ann still has the metadata that 0.5.0 wrote.
  laptop.build = temporaryFolder();
  installCopy(laptop.build, { version: "0.8.0" });
  await laptop.start(70);
  const problems = async () => (await ann.daemon.client.request("GET /v1/health")).problems;
  await expect.poll(problems, soon).toContainEqual(
    expect.objectContaining({
      code: "MEMBER_INCOMPATIBLE",
      message: expect.stringMatching(/^laptop last ran 0\.5\.0, .* its data is kept$/),
      fix: expect.stringMatching(/^on that machine, install Coterie/),
    }),
  );
  expect((await ann.daemon.client.request("GET /v1/peers")).peers).toEqual([]);

  await laptop.stop();
  laptop.build = root;
  await laptop.start(70);
  await inSync(ann, laptop);
  await untilCopiesEqual("@p", ann, laptop);
  const types = ["counter", "doc", "log", "multi", "record", "register", "set"];
  const wanted = namespaces.flatMap((ns) => types.map((type) => `${ns} unsent ${type}`));
  for (const each of [ann, laptop])
    expect((await exported(each)).toSorted()).toEqual(wanted.toSorted());
  expect((await problems()).map(({ code }) => code)).not.toContain("MEMBER_INCOMPATIBLE");
}, 300_000);

test("a member that is downgraded too far is refused with its ticket, until it is upgraded", async () => {
  const tooOld = temporaryFolder();
  installCopy(tooOld, { version: "0.8.0" });
  const builds = { ann: root };
  const { daemons, run, start, stop, untilPrints } = await namedDaemons(
    ["ann", "bob", "cat"],
    builds,
  );
  await Promise.all([stop("ann"), stop("bob")]);
  await start("bob", ["--enable-faults", ...(await joining(daemons.get("cat")!))]);
  builds.ann = tooOld;
  await start("ann", await joining(daemons.get("bob")!));
  await untilPrints("bob", "status --check", /ann last ran a release before 0\.9\.0, .*install/s);

  // A ticket also names members that are connected, as one is for a moment before it refuses Ann.
  const ticket = decodeTicket((await run("ann", "invite")).trim());
  const addresses = ticket.addresses.filter((each) =>
    each.endsWith(daemons.get("ann")!.info.peerId),
  );
  const words = ["--join", encodeTicket({ ...ticket, addresses })];
  const { client } = await daemonOfTest({ dataDir: temporaryFolder(), words });
  await expect
    .poll(async () => (await client.request("GET /v1/health")).problems[0], soon)
    .toMatchObject({
      code: "NOT_ADMITTED",
      message: "a member that the ticket names runs a release before 0.9.0",
    });

  // Bob learns of the upgrade only through Cat.
  await stop("ann");
  const bob = daemons.get("bob")!.client;
  const json = { blockedPeers: [daemons.get("ann")!.info.peerId] };
  await bob.request("PUT /v1/faults", { json });
  builds.ann = root;
  await start("ann", await joining(daemons.get("cat")!));
  const codes = async () => (await bob.request("GET /v1/health")).problems.map(({ code }) => code);
  await expect.poll(codes, soon).not.toContain("MEMBER_INCOMPATIBLE");
});

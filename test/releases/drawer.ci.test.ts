/** A laptop on 0.5.0 has lain in a drawer with unsent writes, while the others were upgraded. */
import { expect, test, type TestContext } from "vitest";
import { root } from "../support/daemon-process.ts";
import { inSync, type Laptop, meetOn, switchOff } from "../support/laptops.ts";
import { soon } from "../support/named-daemons.ts";
import { createNamespace, untilCopiesEqual } from "../support/private-copies.ts";
import { buildRelease, lastRelease } from "./build.ts";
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

  // Like 0.5.0, the last release does not name itself, and Ann still has the metadata that 0.5.0 wrote.
  laptop.build = buildRelease(lastRelease);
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

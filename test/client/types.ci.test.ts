/** Compiles programs as a user does: under `strict`, against the published types. An unused `@ts-expect-error` is an error too. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { plainEnvironment, root } from "../../harness/daemon-process.ts";
import { failsUnderWine } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const idioms = `
import { connect, type Namespace } from "coterie";
import { testnet } from "coterie/testnet";

interface Item { name: string; count: number }
type Same<A, B> = (<X>() => X extends A ? 1 : 2) extends <X>() => X extends B ? 1 : 2 ? true : false;
declare function is<Wanted>(): <Got>(value: Got, ...wrong: Same<Got, Wanted> extends true ? [] : [never]) => void;

await using node = await connect();
const shop: Namespace<Item> = node.namespace<Item>("shop");
const milk: Item = { name: "milk", count: 2 };

is<unknown>()(await node.get("shop", "k"));
is<unknown>()(await node.namespace("shop").get("k"));
is<Item | undefined>()(await node.get<Item>("shop", "k"));
is<Item | undefined>()(await shop.get("k"));
is<Item | undefined>()(await shop.getRecord("k"));
is<number>()(((await node.getCounter("shop", "k")) ?? 0) + 1);
is<number>()(await shop.addToCounter("k"));
is<number | bigint | undefined>()(await node.getCounter<bigint>("shop", "k"));
is<string>()(await node.invite({ uses: 2 }));
is<string>()((await node.status()).peerId);
is<boolean>()(await node.compareAndSwap("k", await node.getAgreed("k"), "v2"));
for await (const { value } of node.list<Item>("shop")) is<Item>()(value);
for await (const { value } of shop.list()) is<Item>()(value);
for await (const { value } of shop.listRecords()) is<Item>()(value);
for (const { value } of await shop.readLog("k")) is<Item>()(value);
for await (const event of shop.followLog("k")) if (event.kind === "item") is<Item>()(event.value);
for await (const event of shop.follow()) if (event.kind === "put") is<Item>()(event.value);
for await (const event of shop.follow({ types: ["counter"] })) if (event.kind === "put") is<number>()(event.value);
for await (const event of node.follow("shop", { types: ["counter"] })) if (event.kind === "put") is<number>()(event.value);
for await (const event of node.follow<Item>("shop")) {
  if (event.kind !== "put") continue;
  if (event.type === "register") is<Item>()(event.value);
  if (event.type === "multi") is<Item[]>()(event.value);
  if (event.type === "set") is<string>()(event.element);
  // @ts-expect-error It may be a counter.
  event.value.count;
}
await using messages = node.subscribe<Item>("sold");
for await (const event of messages) if (event.kind === "message") is<Item>()(event.value);
await shop.write({ put: { milk }, delete: ["tea"] });
await shop.updateRecord("milk", { count: 3 });
await node.namespace("any").updateRecord("k", { a: 1 });
await node.namespace<string>("notes").put("k", "text");
await using net = await testnet();
await net.converge({ timeoutMs: 5_000, signal: AbortSignal.timeout(1_000) });

// @ts-expect-error A field is missing.
await shop.put("milk", { name: "milk" });
// @ts-expect-error A field has the wrong type.
await shop.write({ put: { milk: { name: "milk", count: "2" } } });
// @ts-expect-error The field is misspelt.
await shop.updateRecord("milk", { cuont: 3 });
// @ts-expect-error It is not an item.
await shop.appendToLog("sold", "milk");
// @ts-expect-error It is not an item.
await node.publish<Item>("sold", "milk");
// @ts-expect-error The namespace is bound.
await shop.get("shop", "milk");
// @ts-expect-error The key may be missing.
(await shop.get("milk")).count;
// @ts-expect-error A type is given, and never inferred from its use.
const guessed: Item | undefined = await node.get("shop", "milk");
// @ts-expect-error Only some events have a value.
for await (const event of shop.follow()) event.value;
// @ts-expect-error There is no such type.
node.follow("shop", { types: ["records"] });
// @ts-expect-error There is no such option.
await shop.put("milk", milk, { ttl: 5 });
// @ts-expect-error Topics are not in a namespace.
shop.publish;
// @ts-expect-error A council holds text.
await node.compareAndSwap("k", undefined, 1);
`;

test("the usual idioms compile, mistakes do not, and the guide's application runs", () => {
  failsUnderWine("runs a checkout with Linux's tsc");
  const cwd = temporaryFolder();
  mkdirSync(join(cwd, "node_modules"));
  symlinkSync(root, join(cwd, "node_modules/coterie"));
  symlinkSync(join(root, "node_modules/@types"), join(cwd, "node_modules/@types"));
  const guide = readFileSync(join(root, "docs/guides/library.md"), "utf8");
  const [, application = ""] = /^```ts\n(import \{ openNode \}.*?)^```/ms.exec(guide) ?? [];
  const readme = readFileSync(join(root, "README.md"), "utf8");
  const [, shop = ""] =
    /^```ts\n(.*?)^```/ms.exec(readme) ?? expect.fail("The README has no program");
  writeFileSync(join(cwd, "shop.mts"), shop);
  const files = ["idioms.mts", "shop.mts", "application.mts", "chat.mts", "chat-test.mts"];
  writeFileSync(join(cwd, "idioms.mts"), idioms);
  writeFileSync(join(cwd, "application.mts"), application);
  for (const name of ["chat", "chat-test"])
    cpSync(join(root, `examples/${name}.ts`), join(cwd, `${name}.mts`));
  const env = {
    ...plainEnvironment(),
    COTERIE_NETWORK_LISTEN: "/ip4/127.0.0.1/tcp/0",
    COTERIE_NETWORK_MDNS: "false",
    COTERIE_NETWORK_PORT_MAPPING: "false",
  };
  const run = (...words: string[]) =>
    spawnSync(process.execPath, words, { cwd, env, encoding: "utf8", timeout: 100_000 });

  const options = "--strict --noEmit --ignoreConfig --module nodenext --target esnext --types node";
  const tsc = join(root, "node_modules/typescript/bin/tsc");
  expect(run(tsc, ...options.split(" "), ...files)).toMatchObject({ stdout: "", status: 0 });
  expect(run("application.mts")).toMatchObject({ stdout: "milk 2\n", stderr: "", status: 0 });
}, 200_000);

/** `DocProvider` across real daemons: documents that are not known yet, and presence. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test, vi } from "vitest";
import * as Y from "yjs";
import { connect } from "../../../../src/browser.ts";
import { DocProvider, type DocProviderOptions } from "../../../../src/yjs.ts";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { joining } from "../../../../harness/daemon-pair.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";

vi.setConfig({ testTimeout: 400_000 });

async function group(...given: Parameters<typeof namedDaemons>) {
  const all = await namedDaemons(...given);
  const open = (
    name: string,
    namespace: string,
    key: string,
    options: Partial<DocProviderOptions> = {},
  ) => {
    const doc = new Y.Doc();
    onTestFinished(() => doc.destroy());
    const node = all.daemons.get(name)!;
    const provider = new DocProvider({
      node,
      namespace,
      key,
      doc,
      ...options,
    });
    provider.awareness.setLocalState({ name });
    return provider;
  };
  return { ...all, open };
}

const statesOf = ({ awareness }: DocProvider): { name: string; at?: number }[] => [
  ...awareness.getStates().values(),
];
const untilSees = (provider: DocProvider, names: string) =>
  expect
    .poll(
      () =>
        statesOf(provider)
          .map(({ name }) => name)
          .toSorted()
          .join(" "),
      soon,
    )
    .toBe(names);
const untilSaved = (provider: DocProvider) =>
  expect
    .poll(() => provider.waiting?.message ?? (provider.synced && !provider.hasUnsent), soon)
    .toBe(true);
const untilWaitsFor = (provider: DocProvider, text: string) =>
  expect.poll(() => (provider.synced ? "synced" : provider.waiting?.message), soon).toContain(text);

test("a member that lacks a document waits for it, and so does not erase it", async () => {
  const build = testedBuild();
  const { daemons, open, start, stop } = await group(["ann", "bob"], { ann: build, bob: build });
  await stop("bob");
  const ann = open("ann", "default", "board", { waitForMembers: false });
  ann.doc.clientID = 1;
  // The cards come last in a log that takes several messages.
  for (let page = 0; page < 20; page++) {
    ann.doc.getText("notes").insert(0, "x".repeat(200_000));
    await untilSaved(ann);
  }
  ann.doc.getMap().set("cards", Y.Array.from([1, 2, 3]));
  await untilSaved(ann);
  await stop("ann");
  await start("bob");

  const library = (await import(pathToFileURL(join(build, "dist/web/yjs.js")).href)) as {
    DocProvider: typeof DocProvider;
  };
  const doc = new Y.Doc();
  onTestFinished(() => doc.destroy());
  const node = daemons.get("bob")!;
  const bob = new library.DocProvider({
    node,
    namespace: "default",
    key: "board",
    doc,
  });
  bob.once("sync", () => doc.getMap().has("cards") || doc.getMap().set("cards", new Y.Array()));
  await expect.poll(() => bob.synced || bob.waiting !== undefined, soon).toBe(true);
  expect(bob.synced).toBe(false);
  await untilWaitsFor(bob, "ann (unreachable)");

  const [patient, impatient] = [open("bob", "default", "new"), open("bob", "default", "offline")];
  impatient.doc.getText().insert(0, "typed meanwhile");
  for (const each of [patient, impatient]) await untilWaitsFor(each, "ann");
  impatient.stopWaiting();
  await untilSaved(impatient);

  await start("ann", await joining(node));
  for (const each of [bob, patient]) await untilSaved(each);
  expect(doc.getMap().toJSON()).toEqual({ cards: [1, 2, 3] });
});

test("presence reaches the readers of each kind of namespace, is not stored, and ends with access, page or daemon", async () => {
  const { daemons, details, open, run, untilPrints } = await group(["ann", "bob", "eve"]);
  await run("ann", "namespace create @pay --read bob");
  await run("ann", "namespace create @shard --read bob,eve --copies 1");
  for (const name of ["bob", "eve"]) await untilPrints(name, "namespace ls", "@shard");
  await run("bob", "namespace join @pay");
  const outsider = open("eve", "@pay", "doc");
  const enter = async (ns: string, names: string): Promise<DocProvider[]> => {
    const pages = names.split(" ").map((name) => open(name, ns, "doc"));
    for (const page of pages) await Promise.all([untilSees(page, names), untilSaved(page)]);
    pages[0]!.doc.getText().insert(0, ns);
    await expect.poll(() => pages.at(-1)!.doc.getText().toJSON(), soon).toBe(ns);
    return pages;
  };
  const everyone = await enter("default", "ann ann bob eve");
  const pay = await enter("@pay", "ann bob");
  const shard = await enter("@shard", "ann bob eve");
  expect((await details("eve", "@shard")).copy).not.toBe("ready");

  const { digest } = await details("ann", "@pay");
  for (let at = 1; at <= 10_000; at++) {
    pay[0]!.awareness.setLocalStateField("at", at);
    if (at % 1_000 === 0)
      await expect.poll(() => statesOf(pay[1]!), soon).toContainEqual({ name: "ann", at });
  }
  for (const name of ["ann", "bob"]) expect((await details(name, "@pay")).digest).toBe(digest);
  expect(statesOf(outsider)).toEqual([{ name: "eve" }]);

  for (const ns of ["@pay", "@shard"]) await run("ann", `namespace deny ${ns} bob`);
  await untilSees(pay[0]!, "ann");
  await untilSees(shard[2]!, "ann eve");
  for (const pages of [pay, shard]) await untilSees(pages[1]!, "bob");

  everyone[2]!.disconnect();
  await untilSees(everyone[0]!, "ann ann eve");
  everyone[2]!.connect();
  for (const page of everyone) await untilSees(page, "ann ann bob eve");
  await daemons.get("eve")!.kill();
  await untilSees(everyone[0]!, "ann ann bob");
  await untilSees(everyone[3]!, "eve");
});

test("tokens limit presence as they limit the document, and a large state is refused", async () => {
  const { daemons, open, run, start, stop } = await group(["ann"]);
  await run("ann", "config set web.listen 127.0.0.1:0");
  await stop("ann");
  await start("ann");
  const withToken = async (name: string, scope: object): Promise<DocProvider> => {
    const json = { namespace: "default", ...scope };
    const { url, token } = await daemons
      .get("ann")!
      .client.request("POST /v1/tokens/{name}", { name, json });
    return open(name, "default", "notes/1", { node: connect({ url: url!, token }) });
  };
  const stranger = await withToken("stranger", { prefix: "other/" });
  expect(await new Promise((resolve) => stranger.once("connection-error", resolve))).toMatchObject({
    code: "REFUSED",
  });
  const viewer = await withToken("viewer", { readOnly: true });
  await untilSaved(viewer);
  const editor = await withToken("editor", { prefix: "notes/" });
  await untilSees(viewer, "editor viewer");
  editor.awareness.setLocalState({ name: "x".repeat(9_000) });
  expect(await new Promise((resolve) => editor.once("error", resolve))).toMatchObject({
    code: "TOO_LARGE",
  });
  editor.awareness.setLocalState({ name: "short" });
  await untilSees(viewer, "short viewer");
  expect([statesOf(editor).length, statesOf(stranger).length]).toEqual([1, 1]);
  await run("ann", "token rm editor");
  await untilSees(viewer, "viewer");
});

test("in a larger group, members find each other through trackers", async () => {
  const { open } = await group(["a", "b", "c", "d", "e", "f", "g"]);
  // For one key in seven, neither is a tracker of the other.
  const pages = Array.from({ length: 30 }, (_, key) =>
    ["f", "g"].map((name) => open(name, "default", `${key}`, { waitForMembers: false })),
  );
  for (const page of pages.flat()) await untilSees(page, "f g");
});

/**
 * Whatever knows a namespace by name, after it was removed and created again. Hooks and folders are in remove.ci.test.ts.
 * `COTERIE_TEST_BUILDS=65b09879` fails the stories of tokens, pages and files.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import * as Y from "yjs";
import { connect } from "../../../../src/browser.ts";
import { NodeClient } from "../../../../src/client/node-client.ts";
import { DocProvider, type DocProviderOptions, TextBinding } from "../../../../src/yjs.ts";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { collect } from "../../../support/api-server.ts";
import { joining } from "../../../../harness/daemon-pair.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";

async function withNamespace(build = testedBuild(), others: string[] = []) {
  const builds = { ann: build };
  const group = await namedDaemons(["ann", ...others], builds);
  const run = (line: string, ...paths: string[]) => group.run("ann", line, ...paths);
  await run("namespace create @p --write ann");
  const restart = async (next = build) => {
    await group.stop("ann");
    builds.ann = next;
    await group.start("ann");
  };
  const recreate = async () => {
    await run("namespace rm @p --yes");
    await run("namespace create @p --write all");
  };
  const newToken = async (words: string) => JSON.parse(await run(`--json token create ${words}`));
  const pageWith = async ({ token }: { token: string }) =>
    connect({ url: JSON.parse(await run("--json token ls")).url, token });
  const openPort = async () => {
    await run("config set web.listen 127.0.0.1:0");
    await restart();
  };
  const node = group.daemons.get("ann")!;
  return { group, node, run, restart, recreate, newToken, pageWith, openPort };
}

function open(node: DocProviderOptions["node"], options: Partial<DocProviderOptions> = {}) {
  const doc = new Y.Doc();
  const provider = new DocProvider({ node, namespace: "@p", key: "k", doc, ...options });
  onTestFinished(() => doc.destroy());
  const errors: string[] = [];
  for (const name of ["error", "connection-error"] as const)
    provider.on(name, ({ code, message }) => errors.push(`${code} ${message}`));
  const saved = () => expect.poll(() => provider.synced && !provider.hasUnsent, soon).toBe(true);
  const fails = (text: string) => expect.poll(() => errors.join(), soon).toContain(text);
  return { doc, text: doc.getText(), provider, errors, saved, fails };
}

test("a token ends with its namespace, and a page's cache stays out of the successor", async () => {
  const { run, recreate, newToken, pageWith, openPort } = await withNamespace();
  await openPort();
  const app = await pageWith(await newToken("old -n @p --prefix k"));
  const page = open(app);
  page.text.insert(0, "salaries");
  await page.saved();
  const cache = Y.encodeStateAsUpdate(page.doc);
  await recreate();
  await expect(app.put("@p", "k", "v")).rejects.toThrow("@p was removed by ann");
  await page.fails("REFUSED token old no longer works");

  const next = await pageWith(await newToken("new -n @p"));
  for (const isCacheSlow of [false, true]) {
    const later = open(next);
    if (isCacheSlow) await later.saved();
    Y.applyUpdate(later.doc, cache);
    await later.fails("CONFLICT");
    expect([later.provider.synced, later.provider.hasUnsent]).toEqual([false, true]);
  }
  expect(await run("log ls -n @p")).toBe("");
});

test("editors without a token keep their text to themselves, unless they name the successor", async () => {
  const { group, node, run, recreate } = await withNamespace();
  const page = open(node);
  page.text.insert(0, "salaries");
  const text = new Y.Doc().getText();
  text.insert(0, "salaries");
  const problems = new Set<Error | undefined>();
  const binding = new TextBinding({
    node,
    namespace: "@p",
    key: "k",
    text,
    onStatus: ({ problem }) => problems.add(problem),
  });
  onTestFinished(() => binding.destroy());
  await Promise.all([page.saved(), binding.synced]);
  await recreate();
  text.insert(0, "more ");
  // The second failure from now on is of an attempt that began after the successor was created.
  page.errors.length = 0;
  problems.clear();
  await expect.poll(() => Math.min(page.errors.length, problems.size), soon).toBeGreaterThan(1);
  await page.fails("@p was removed by ann");
  expect([await run("log ls -n @p"), await run("doc ls -n @p")]).toEqual(["", ""]);

  const { id } = await group.details("ann", "@p");
  await open(node, { namespace: `@p.${id.slice(0, 4)}`, doc: page.doc }).saved();
  const fresh = open(node);
  await fresh.saved();
  expect([fresh.text.toJSON(), fresh.errors]).toEqual(["salaries", []]);
});

test("a file of `doc edit` goes into the successor only with --replace", async () => {
  const { group, run, recreate } = await withNamespace();
  const [old, other] = [join(group.folder, "old.md"), join(group.folder, "other.md")];
  writeFileSync(old, "title\n");
  await run("doc edit -n @p k", old);
  writeFileSync(old, "title\nsalaries\n");
  await recreate();
  writeFileSync(other, "title\n");
  await run("doc edit -n @p k", other);
  expect(await group.output("ann", "doc edit -n @p k", old)).toContain("earlier namespace");
  await run("doc edit -n @p k", other);
  expect(readFileSync(other, "utf8")).toBe("title\n");
  await run("doc edit -n @p k --replace", old);
  await run("doc edit -n @p k", other);
  expect(readFileSync(other, "utf8")).toBe("title\nsalaries\n");
});

test("a follower ends, and its cursor resets in the successor", async () => {
  const { node, run, recreate } = await withNamespace();
  await run("kv put -n @p old v");
  const app = new NodeClient(node.client);
  const events = app.follow("@p");
  await events.next();
  const { cursor } = (await events.next()).value as { cursor: string };
  const ended = collect(events).catch((error: Error) => error.message);
  await run("namespace rm @p --yes");
  expect(await ended).toMatch(/removed|access/);
  await run("namespace create @p");
  await recreate();
  const kinds = [];
  for await (const { kind } of app.follow("@p", { cursor })) if (kinds.push(kind) === 2) break;
  expect(kinds).toEqual(["reset", "ready"]);
});

test("a restored backup brings nothing into the successor", async () => {
  const { group, run, recreate } = await withNamespace(testedBuild(), ["bob"]);
  const backup = join(group.folder, "ann.backup");
  await run("kv put -n @p salaries v");
  await run("backup", backup);
  await recreate();
  await run("kv put -n @p later v");
  await group.untilPrints("bob", "namespace join @p", /here +ready/);
  await group.untilPrints("bob", "kv ls -n @p", "later");
  await group.stop("ann");
  rmSync(join(group.folder, "ann"), { recursive: true });
  await run("restore", backup);
  await group.start("ann", await joining(group.daemons.get("bob")!));
  await group.untilPrints("ann", "namespace join @p", /here +ready/);
  await group.untilPrints("ann", "kv ls -n @p", "later");
  expect(await run("kv ls -n @p")).not.toContain("salaries");
});

test("a page whose log was deleted says so, and its next edit is saved whole", async () => {
  const { node, run } = await withNamespace();
  const page = open(node);
  page.text.insert(0, "before");
  await page.saved();
  await run("log del -n @p k");
  page.text.insert(6, " and after");
  await page.fails("NOT_FOUND the log k was deleted");
  await page.saved();
  const fresh = open(node, { waitForMembers: true });
  await fresh.saved();
  expect(fresh.text.toJSON()).toBe("before and after");
});

test("a token that is older than its namespace ends with it too", async () => {
  const { run, openPort, newToken, pageWith } = await withNamespace();
  await openPort();
  const page = await pageWith(await newToken("early -n @q"));
  await run("namespace create @q");
  await page.put("@q", "k", 1);
  await run("namespace rm @q --yes");
  await run("namespace create @q");
  await expect(page.put("@q", "k", 1)).rejects.toThrow("was removed");
});

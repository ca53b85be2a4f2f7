/** Real editors: Tiptap and CodeMirror, with y-indexeddb. The stories of `TextBinding` and of the tabs fail on 2b4864b. */
import { join } from "node:path";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { coterie } from "../../../harness/coterie-command.ts";
import { root, until } from "../../../harness/daemon-process.ts";
import { addApplication, cut, launchOne, type Setup } from "./setup.ts";

const codeMirror = `
  import { EditorView } from "@codemirror/view";
  import { yCollab } from "y-codemirror.next";
  const showCode = (text, awareness) =>
    new EditorView({ parent: document.body, doc: text.toString(), extensions: yCollab(text, awareness) });`;

/** Both bindings would use the field `cursor` of the awareness, so only Tiptap gets it. */
const bothEditors = `${codeMirror}
  import * as example from ${JSON.stringify(join(root, "examples/rich-text.js"))};
  const code = showCode(example.doc.getText("code"), null);
  Object.assign(globalThis, example, { code });`;

const providedEditor = `${codeMirror}
  import * as Y from "yjs";
  import { connect } from "coterie/browser";
  import { DocProvider } from "coterie/yjs";
  const node = connect({ url: "http://127.0.0.1:8781", token: location.hash.slice(1) });
  globalThis.provider = new DocProvider({ node, namespace: "board", key: "code", doc: new Y.Doc(), waitForMembers: true });
  provider.awareness.setLocalStateField("user", { name: new URLSearchParams(location.search).get("name") });
  showCode(provider.doc.getText(), provider.awareness);`;

/** The query names the document, and says whether a cache is loaded before the binding or after it. */
const boundEditor = `${codeMirror}
  import * as Y from "yjs";
  import { IndexeddbPersistence } from "y-indexeddb";
  import { connect } from "coterie/browser";
  import { TextBinding } from "coterie/yjs";
  const { key, cache } = Object.fromEntries(new URLSearchParams(location.search));
  const node = connect({ url: "http://127.0.0.1:8781", token: location.hash.slice(1) });
  const doc = new Y.Doc();
  const text = doc.getText();
  const load = () => (globalThis.cache = new IndexeddbPersistence(key, doc)).whenSynced;
  if (cache === "first") await load();
  const code = showCode(text, null);
  const onStatus = (now) => (globalThis.now = { ...now, problem: now.problem?.message });
  const binding = new TextBinding({ node, namespace: "board", key, text, onStatus });
  await binding.synced.catch(() => undefined);
  if (cache === "last") await load();
  Object.assign(globalThis, { node, text, code, binding, isReady: true });`;

/** A read of the store waits for the writes before it. */
function untilCached(page: Page): Promise<unknown> {
  return page.evaluate(`new Promise((done) => {
    cache.db.transaction("updates").objectStore("updates").count().onsuccess = () => done();
  })`);
}

async function type(page: Page, selector: string, words: string): Promise<void> {
  await page.locator(selector).focus();
  await page.keyboard.press("Control+End");
  await page.keyboard.type(words);
}

export function testYjsEditors(setup: () => Setup): void {
  async function newBrowser(name: "one" | "other") {
    const context = await setup().browser.newContext();
    onTestFinished(() => context.close());
    return async (path: string): Promise<Page> => {
      const page = await context.newPage();
      await page.goto(`${setup().origin}/${name}/${path}#${setup()[name].token}`);
      return page;
    };
  }
  const sharedText = async (key: string) =>
    (await setup().one.daemon.client.request("GET /v1/doc/{ns}/{key}", { ns: "board", key })).text;
  const editShared = (key: string, at: number, words: string) =>
    setup().one.daemon.client.request("POST /v1/doc/{ns}/{key}/edit", {
      ns: "board",
      key,
      json: { edits: [[at, 0, words]] },
    });

  test.for([
    [".tiptap", ".ProseMirror-yjs-cursor", bothEditors],
    [".cm-content", ".cm-ySelectionCaret", providedEditor],
  ] as const)(
    "%s shows the caret from another daemon until its tab closes, even with five tabs and no WebSockets",
    async ([editor, caret, program]) => {
      await addApplication(
        setup(),
        "carets",
        `${program} if (!location.search.includes("Ann")) delete globalThis.WebSocket;`,
      );
      const ann = await (await newBrowser("one"))("carets.html?name=Ann");
      const open = await newBrowser("other");
      for (let count = 0; count < 4; count++) await open("carets.html");
      const bob = await open("carets.html?name=Bob");
      for (const page of [ann, bob]) {
        await page.waitForFunction(
          "globalThis.provider?.synced && provider.awareness.getStates().size === 6",
        );
        await type(page, editor, "X");
        await page.waitForFunction("!provider.hasUnsent");
      }
      await ann.locator(caret, { hasText: "Bob" }).waitFor({ state: "attached" });
      await bob.locator(caret, { hasText: "Ann" }).waitFor({ state: "attached" });
      await ann.close();
      await bob.locator(caret, { hasText: "Ann" }).waitFor({ state: "detached", timeout: 20_000 });
    },
  );

  test("two pages have each edit once after a partition, a restart, an offline reload and a large paste", async () => {
    const { folder, one } = setup();
    await addApplication(setup(), "both", bothEditors);
    const [ann, bob] = [
      await (await newBrowser("one"))("both.html"),
      await (await newBrowser("other"))("both.html"),
    ];
    const shown = (page: Page) =>
      page.evaluate<[string, string]>("[editor.getText(), code.state.doc.toString()]");
    const untilEqual = async (words: readonly string[]): Promise<void> => {
      const hasAll = async (): Promise<boolean> => {
        const [here, there] = [await shown(ann), await shown(bob)];
        const isWhole = here.every((text) => words.every((word) => text.includes(word)));
        return isWhole && here.join() === there.join();
      };
      await until(`both pages have ${words.join(", ")}`, hasAll, 60_000);
      for (const text of await shown(ann))
        expect(text.match(/[a-z]+/g)?.toSorted()).toEqual(words.toSorted());
    };
    const words: string[] = [];
    const write = async (page: Page, word: string): Promise<void> => {
      words.push(word);
      for (const selector of [".tiptap", ".cm-content"]) await type(page, selector, ` ${word} `);
    };
    const itemCount = async () => {
      const target = { ns: "board", key: "minutes", query: { limit: 10_000 } };
      return (await one.daemon.client.request("GET /v1/log/{ns}/{key}", target)).items.length;
    };

    await ann.waitForFunction("globalThis.provider?.synced");
    await write(ann, "first");
    await untilEqual(words);
    await cut(setup(), true);
    await write(ann, "left");
    await write(bob, "right");
    await bob.evaluate("editor.chain().selectAll().toggleBold().run()");
    expect((await shown(ann)).join()).not.toContain("right");
    await cut(setup(), false);
    await untilEqual(words);
    await ann.waitForFunction("editor.getHTML().includes('<strong>')");

    const dataDir = join(folder, "one");
    await coterie(["config", "set", "web.listen", new URL(one.url).host], { dataDir });
    await one.daemon.kill();
    await ann.waitForFunction("document.title !== 'Minutes (connected)'");
    await write(ann, "offline");
    await untilCached(ann);
    await ann.reload();
    await ann.waitForFunction("globalThis.editor?.getText().includes('offline')");
    await write(ann, "reloaded");
    await write(bob, "meanwhile");
    one.daemon = await launchOne(dataDir);
    await untilEqual(words);

    const pasted = "0123456789".repeat(105_000);
    await bob.evaluate(
      `editor.commands.focus("end"); editor.view.pasteText("0123456789".repeat(105000))`,
    );
    await until(
      "the paste has arrived",
      async () => (await shown(ann))[0].includes(pasted),
      60_000,
    );
    await untilEqual(words);
    expect((await shown(ann))[0].match(/\d/g)).toHaveLength(pasted.length);

    for (const page of [ann, bob]) await page.waitForFunction("!provider.hasUnsent");
    await coterie(["sync"], { dataDir });
    const before = await itemCount();
    await ann.reload();
    await ann.waitForFunction("globalThis.provider?.synced && cache.synced && !provider.hasUnsent");
    await untilEqual(words);
    expect(await itemCount()).toBe(before);
  });

  test("twenty tabs follow, and each can write", async () => {
    await addApplication(setup(), "bound", boundEditor);
    const open = await newBrowser("one");
    await editShared("tabs", 0, ".");
    const tabs: Page[] = [];
    for (let count = 0; count < 20; count++) {
      const tab = await open("bound.html?key=tabs");
      await tab.waitForFunction("globalThis.isReady", undefined, { polling: 50 });
      await tab.evaluate(`void (async () => {
        for await (const { key } of node.follow("board", { prefix: "tab/" })) if (key) (globalThis.keys ??= new Set()).add(key);
      })()`);
      tabs.push(tab);
    }
    for (const [index, tab] of tabs.entries())
      await tab.evaluate(`text.insert(0, "<${index}>"), node.put("board", "tab/${index}", "v")`);
    const expected = [...tabs.keys()].map((index) => `<${index}>`).toSorted();
    for (const tab of tabs) {
      const words = () => tab.evaluate("text.toString().match(/<\\d+>/g).toSorted()");
      await expect.poll(words).toEqual(expected);
      await expect.poll(() => tab.evaluate("globalThis.keys?.size")).toBe(20);
    }
  });

  test.each(["first", "last"])(
    "TextBinding beside a cache that is loaded %s neither doubles nor drops text",
    async (order) => {
      await addApplication(setup(), "bound", boundEditor);
      await editShared(order, 0, "shared");
      const page = await (await newBrowser("one"))(`bound.html?key=${order}&cache=${order}`);
      const reload = async (): Promise<unknown> => {
        await page.waitForFunction("globalThis.isReady");
        await untilCached(page);
        await page.reload();
        await page.waitForFunction("globalThis.isReady");
        return page.evaluate("text.toString()");
      };
      for (let count = 0; count < 3; count++) expect(await reload()).toBe("shared");
      await page.evaluate("binding.destroy(), text.insert(6, ', and offline')");
      expect(await reload()).toBe("shared, and offline");
      expect(await page.evaluate("now.problem")).toContain("use DocProvider");
      expect(await sharedText(order)).toBe("shared");
    },
  );

  test("CodeMirror types in the right place after a program has written CRLF", async () => {
    await addApplication(setup(), "bound", boundEditor);
    const page = await (await newBrowser("one"))("bound.html?key=crlf");
    await page.waitForFunction("globalThis.isReady");
    await editShared("crlf", 0, "a\r\nb\r\nend");
    await page.waitForFunction("code.state.doc.lines === 3");
    await type(page, ".cm-content", "X");
    await until("it has arrived", async () => (await sharedText("crlf")).includes("X"));
    expect(await sharedText("crlf")).toBe("a\nb\nendX");
  });
}

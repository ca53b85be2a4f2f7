/** Editors with a `Y.Text` of their own, bound to documents of a node. */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import * as Y from "yjs";
import type { Client } from "../src/client/client.ts";
import { docClientsMax } from "../src/crdt/text.ts";
import { type BindingStatus, TextBinding } from "../src/yjs.ts";
import { type Fixture, startFixture } from "./support/api-server.ts";
import { until } from "../harness/daemon-process.ts";
import { seededRandom } from "../harness/seeded-random.ts";
import { unreliable } from "./support/unreliable-client.ts";

let fixture: Fixture;
beforeAll(async () => {
  fixture = await startFixture();
});
afterAll(() => fixture.close());

type Editor = {
  readonly text: Y.Text;
  readonly binding: TextBinding;
  readonly status: () => BindingStatus | undefined;
};

function openEditor(
  key: string,
  { client = fixture.client, initial = "" }: { client?: Client; initial?: string } = {},
): Editor {
  const text = new Y.Doc().getText("any name");
  text.insert(0, initial);
  let status: BindingStatus | undefined;
  const onStatus = (current: BindingStatus): void => void (status = current);
  const binding = new TextBinding({ node: { client }, namespace: "default", key, text, onStatus });
  onTestFinished(() => binding.destroy());
  return { text, binding, status: () => status };
}

const shown = ({ text }: Editor): string => text.toJSON();

async function sharedText(key: string): Promise<string> {
  const target = { ns: "default", key, json: { base: "", text: "" } };
  return (await fixture.client.request("POST /v1/doc/{ns}/{key}/merge", target)).text;
}

async function untilAllShow(key: string, editors: readonly Editor[]): Promise<string> {
  let text = "";
  await until("all editors show the document", async () => {
    text = await sharedText(key);
    return editors.every((editor) => !editor.binding.hasUnsent && shown(editor) === text);
  });
  return text;
}

test("editors and commands write one document, and each keeps its undo history", async () => {
  const [one, other] = [openEditor("paper"), openEditor("paper")];
  await Promise.all([one.binding.synced, other.binding.synced]);
  const undo = new Y.UndoManager(one.text, { captureTimeout: 0 });
  one.text.insert(0, "Hello world\n");
  await untilAllShow("paper", [one, other]);
  other.text.insert(5, ", 🌍");
  one.text.delete(0, 1);
  one.text.insert(0, "J");
  await untilAllShow("paper", [one, other]);
  const json = { edits: [[16, 0, "!\n"]] as [number, number, string][] };
  await fixture.client.request("POST /v1/doc/{ns}/{key}/edit", {
    ns: "default",
    key: "paper",
    json,
  });
  expect(await untilAllShow("paper", [one, other])).toBe("Jello, 🌍 world\n!\n");
  undo.undo();
  undo.undo();
  expect(await untilAllShow("paper", [one, other])).toBe("Hello, 🌍 world\n!\n");
});

test("a large paste is divided, and formatting and images are not shared", async () => {
  const [one, other] = [openEditor("large"), openEditor("large")];
  const pasted = "0123456789abcde\n".repeat(20_000);
  one.text.insert(0, pasted);
  one.text.format(2, 5, { bold: true });
  one.text.insertEmbed(0, { image: "cat.png" });
  await until("the other has it", () => shown(other) === `\uFFFC${pasted}`);
  one.text.insert(3, "!");
  one.text.delete(10, 200_000);
  await until("the deletion arrives", () => other.text.length === one.text.length);
  expect(shown(other).slice(0, 6)).toBe("\uFFFC01!23");
});

test("editors that open with the same first text create it once", async () => {
  const editors = ["a", "b", "c"].map(() => openEditor("template", { initial: "# Minutes\n" }));
  await Promise.all(editors.map(({ binding }) => binding.synced));
  expect(await untilAllShow("template", editors)).toBe("# Minutes\n");
});

test("a document that somebody deletes is empty in all editors, which can go on", async () => {
  const [one, other] = [openEditor("gone"), openEditor("gone")];
  one.text.insert(0, "old text");
  await untilAllShow("gone", [one, other]);
  await fixture.client.request("DELETE /v1/doc/{ns}/{key}", { ns: "default", key: "gone" });
  await until("both are empty", () => shown(one) === "" && shown(other) === "");
  other.text.insert(0, "new text");
  expect(await untilAllShow("gone", [one, other])).toBe("new text");
});

test("the stream of a document tells a deleted one from one that was never written", async () => {
  const target = { ns: "default", key: "epochs" };
  const epoch = async (): Promise<string | undefined> => {
    for await (const change of fixture.client.stream("GET /v1/doc/{ns}/{key}/follow", target))
      return change.epoch;
    return undefined;
  };
  const first = await epoch();
  await editShared("epochs", [[0, 0, "text"]]);
  expect(await epoch()).toBe(first);
  await fixture.client.request("DELETE /v1/doc/{ns}/{key}", target);
  expect(await epoch()).not.toBe(first);
});

test("what is typed while somebody deletes the document creates it again once, with the whole text", async () => {
  let isCut = false;
  const client = unreliable(fixture.client, () => isCut);
  const [one, other] = [openEditor("plan", { client }), openEditor("plan")];
  one.text.insert(0, "a plan");
  await untilAllShow("plan", [one, other]);
  isCut = true;
  one.text.insert(6, "!");
  await fixture.client.request("DELETE /v1/doc/{ns}/{key}", { ns: "default", key: "plan" });
  await until("it is deleted", () => shown(other) === "");
  isCut = false;
  expect(await untilAllShow("plan", [one, other])).toBe("a plan!");
});

test("what is typed before the document is loaded is kept, and the status says what is wrong", async () => {
  const json = { base: "", text: "hello" };
  await fixture.client.request("POST /v1/doc/{ns}/{key}/merge", {
    ns: "default",
    key: "early",
    json,
  });
  let isCut = true;
  const editor = openEditor("early", { client: unreliable(fixture.client, () => isCut) });
  editor.text.insert(0, " world");
  await until("it has failed", () => editor.status()?.problem?.code === "UNREACHABLE");
  expect(editor.status()).toMatchObject({ isConnected: false, hasUnsent: true });
  isCut = false;
  expect(await untilAllShow("early", [editor])).toBe("hello world");
  const saved = { isConnected: true, problem: undefined, hasUnsent: false, exists: true };
  await until("it is told", () => editor.status()?.hasUnsent === false);
  expect(editor.status()).toEqual(saved);
});

test("edits that cannot be merged stay in the editor, and the binding says how to continue", async () => {
  const chapter = (name: string): string =>
    Array.from({ length: 12 }, (_, row) => `Sentence ${row} of the chapter on ${name}.\n`).join("");
  const [cats, dogs, owls] = [chapter("cats"), chapter("dogs"), chapter("owls")];
  const moved = dogs + owls + cats;
  await editShared("moved", [[0, 0, moved]]);
  const editor = openEditor("moved", { initial: cats + dogs + owls });
  editor.text.insert(cats.indexOf("Sentence 5"), "A new ");
  const typed = shown(editor);
  await expect(editor.binding.synced).rejects.toThrow("copy this text, open the document again");
  expect(editor.status()).toMatchObject({ problem: { code: "CONFLICT" }, hasUnsent: true });
  expect([shown(editor), await sharedText("moved")]).toEqual([typed, moved]);
});

test("over connections that break, each word is there once", async () => {
  const random = seededRandom(7).float;
  let isBad = true;
  const client = unreliable(fixture.client, () => isBad && random() < 0.15);
  const editors = ["a", "b", "c"].map(() => openEditor("words", { client }));
  await Promise.all(editors.map(({ binding }) => binding.synced));
  const words: string[] = [];
  for (let count = 0; count < 150; count++) {
    const { text } = editors[count % 3]!;
    const word = `<${count}>`;
    words.push(word);
    const at = text.toJSON().indexOf("<", Math.floor(random() * text.length));
    text.insert(Math.max(at, 0), word);
    await new Promise((resolve) => void setTimeout(resolve, random() * 10));
  }
  isBad = false;
  const text = await untilAllShow("words", editors);
  expect(text.match(/<\d+>/g)?.toSorted()).toEqual(words.toSorted());
});

const editShared = (key: string, edits: [number, number, string][]) =>
  fixture.client.request("POST /v1/doc/{ns}/{key}/edit", { ns: "default", key, json: { edits } });

test("editors never see CRLF, wherever a program puts its two halves", async () => {
  const random = seededRandom(3).float;
  const rawText = async () =>
    (await fixture.client.request("GET /v1/doc/{ns}/{key}", { ns: "default", key: "crlf" })).text;
  await editShared("crlf", [[0, 0, "a\r\nb"]]);
  const editor = openEditor("crlf");
  for (let round = 0; round < 15; round++) {
    const at = Math.floor(random() * (await rawText()).length);
    await editShared("crlf", [[at, 0, ["\r\n", "\r", "\n"][round % 3]!]]);
    const lines = (await rawText()).replaceAll(/\r+\n/g, "\n");
    await until("it is shown", () => shown(editor) === lines);
    if (round % 2 === 0) continue;
    editor.text.insert(lines.length, "X");
    await until("it is sent", () => !editor.binding.hasUnsent);
    expect(await rawText()).toBe(`${lines}X`);
  }
});

test("text from a cache does not bring a deleted document back", async () => {
  const [cached, doc] = [new Y.Doc(), new Y.Doc()];
  cached.getText().insert(0, "deleted long ago");
  Y.applyUpdate(doc, Y.encodeStateAsUpdate(cached));
  const options = { node: fixture, namespace: "default", key: "cached", onStatus: () => undefined };
  const { synced } = new TextBinding({ ...options, text: doc.getText() });
  await expect(synced).rejects.toThrow("use DocProvider");
  expect([doc.getText().toJSON(), await sharedText("cached")]).toEqual(["deleted long ago", ""]);
});

test("two bindings whose editors also share a provider keep one text, and stop at the first edit", async () => {
  await editShared("twice", [[0, 0, "once"]]);
  const [one, other] = [openEditor("twice"), openEditor("twice")];
  await untilAllShow("twice", [one, other]);
  const exchange = (): void => {
    for (const [from, to] of [
      [one, other],
      [other, one],
    ] as const)
      Y.applyUpdate(to.text.doc!, Y.encodeStateAsUpdate(from.text.doc!));
  };
  exchange();
  expect([shown(one), shown(other)]).toEqual(["once", "once"]);
  one.text.insert(4, "!");
  exchange();
  await until("it is sent", () => !one.binding.hasUnsent);
  expect(other.status()?.problem?.message).toContain("use DocProvider");
  expect([shown(one), shown(other), await sharedText("twice")]).toEqual([
    "once!",
    "once!",
    "once!",
  ]);
});

test("editors that share a client id merge their own edits only, and not what others wrote meanwhile", async () => {
  const first = openEditor("crowd", { initial: "keep drop." });
  await untilAllShow("crowd", [first]);
  const gate = Promise.withResolvers<void>();
  const slow = {
    stream: fixture.client.stream.bind(fixture.client),
    request: async (...call: Parameters<Client["request"]>) => {
      await gate.promise;
      return fixture.client.request(...call);
    },
  } as Client;
  const late = openEditor("crowd", { client: slow });
  await late.binding.synced;
  // The ids are given out in turn, so the last of these gets that of the late editor.
  const others = [];
  for (let count = 1; count < docClientsMax; count++) {
    others.push(openEditor("crowd"));
    await others.at(-1)!.binding.synced;
  }
  late.text.delete(4, 5);
  late.text.insert(0, "<late>");
  first.text.insert(0, "<first>");
  await until("the late editor sees it", () => shown(late).includes("<first>"));
  others.at(-1)!.text.insert(0, "<same id>");
  await untilAllShow("crowd", [first, ...others]);
  gate.resolve();

  const text = await untilAllShow("crowd", [first, late, ...others]);
  expect(text.match(/<[^<>]*>|[^<]+/g)!.toSorted()).toEqual([
    "<first>",
    "<late>",
    "<same id>",
    "keep.",
  ]);
});

test("thirty editors that type at once have each word once", async () => {
  const editors = Array.from({ length: 30 }, () => openEditor("hall", { initial: "." }));
  await untilAllShow("hall", editors);
  const random = seededRandom(83);
  const words = Array.from({ length: 90 }, (_, index) => `<${index}>`);
  for (const [index, word] of words.entries()) {
    editors[index % editors.length]!.text.insert(0, word);
    if (random.float() < 0.2) await sharedText("hall");
  }
  const text = await untilAllShow("hall", editors);
  expect(text.match(/<[^<>]*>|[^<]+/g)!.toSorted()).toEqual([".", ...words].toSorted());
}, 60_000);

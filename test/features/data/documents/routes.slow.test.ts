import { afterAll, beforeAll, describe, expect, test } from "vitest";
import * as Y from "yjs";
import { documentLimits } from "../../../../src/features/data/documents/limits.ts";
import { ask, errorCode, type Fixture, startFixture } from "../../../support/api-server.ts";

let fixture: Fixture;
const ns = "default";

beforeAll(async () => {
  fixture = await startFixture();
});
afterAll(() => fixture.close());

test("a document is made by its first edit, read, listed and deleted", async () => {
  const { client } = fixture;
  const written = await client.request("POST /v1/doc/{ns}/{key}/edit", {
    ns,
    key: "a/b c",
    json: {
      edits: [
        [0, 0, "hello"],
        [5, 0, "!"],
        [0, 1, "J"],
      ],
    },
  });
  expect(written).toEqual({ length: 6, stamp: expect.stringMatching(/^[0-9a-f]{16}$/) });
  expect(await client.request("GET /v1/doc/{ns}/{key}", { ns, key: "a/b c" })).toMatchObject({
    key: "a/b c",
    text: "Jello!",
  });
  await client.request("POST /v1/doc/{ns}/{key}/edit", {
    ns,
    key: "a/d",
    json: { edits: [[0, 0, "x"]] },
  });
  const first = await client.request("GET /v1/doc/{ns}", { ns, query: { prefix: "a/", limit: 1 } });
  expect(first).toMatchObject({ items: [{ key: "a/b c" }], next: "a/b c" });
  const rest = await client.request("GET /v1/doc/{ns}", {
    ns,
    query: { prefix: "a/", after: "a/b c" },
  });
  expect(rest).toMatchObject({ items: [{ key: "a/d" }], next: null });
  await client.request("DELETE /v1/doc/{ns}/{key}", { ns, key: "a/b c" });
  await expect(
    client.request("GET /v1/doc/{ns}/{key}", { ns, key: "a/b c" }),
  ).rejects.toMatchObject({ code: "NOT_FOUND" });
});

test("a merge answers with the text it made, and without a stamp when there was nothing to do", async () => {
  const { client } = fixture;
  await client.request("POST /v1/doc/{ns}/{key}/edit", {
    ns,
    key: "merged",
    json: { edits: [[0, 0, "one two"]] },
  });
  const both = await client.request("POST /v1/doc/{ns}/{key}/merge", {
    ns,
    key: "merged",
    json: { base: "one", text: "zero one" },
  });
  expect(both.text).toBe("zero one two");
  const none = await client.request("POST /v1/doc/{ns}/{key}/merge", {
    ns,
    key: "merged",
    json: { base: "x", text: "x" },
  });
  expect(none).toEqual({ text: "zero one two", length: 12, stamp: null });
});

test("an editor with a Yjs document of its own exchanges updates under the node's client id", async () => {
  const { client } = fixture;
  const target = { ns, key: "typed" };
  const json = { edits: [[0, 0, "hello"]] as [number, number, string][] };
  await client.request("POST /v1/doc/{ns}/{key}/edit", { ...target, json });
  const state = await client.request("GET /v1/doc/{ns}/{key}/state", target);
  const editor = new Y.Doc();
  Y.applyUpdate(editor, Buffer.from(state.updateBase64, "base64"));
  editor.clientID = state.client;
  const before = Y.encodeStateVector(editor);
  editor.getText("text").insert(5, ", world");
  const written = await client.request("POST /v1/doc/{ns}/{key}/update", {
    ...target,
    type: "application/octet-stream",
    body: Y.encodeStateAsUpdate(editor, before),
  });
  expect(written.length).toBe(12);
  expect((await client.request("GET /v1/doc/{ns}/{key}", target)).text).toBe("hello, world");
});

test("an editor gets a document of some megabytes", async () => {
  const { client } = fixture;
  const target = { ns, key: "long" };
  const text = "a line of text\n".repeat(120_000);
  await client.request("POST /v1/doc/{ns}/{key}/merge", { ...target, json: { base: "", text } });
  const editor = new Y.Doc();
  for await (const change of client.stream("GET /v1/doc/{ns}/{key}/follow", target)) {
    Y.applyUpdate(editor, Buffer.from(change.updateBase64, "base64"));
    break;
  }
  expect(editor.getText("text").toJSON()).toBe(text);
});

describe("refused is", () => {
  const post = (body: string, verb = "edit"): ReturnType<typeof ask> =>
    ask(fixture.socketPath, "POST", `/v1/doc/${ns}/k/${verb}`, {
      headers: { "content-type": "application/json" },
      body,
    });
  const many = `{"edits":[${'[0,0,"x"],'.repeat(documentLimits.docSplicesMax)}[0,0,"x"]]}`;

  test.each([
    ['{"edits":[]}', "body/edits"],
    ['{"edits":[[0,0]]}', "body/edits/0"],
    ['{"edits":[[-1,0,""]]}', "edits/0/0"],
    ['{"edits":[[0,0.5,""]]}', "edits/0/1"],
    ['{"edits":[[0,0,"",1]]}', "body"],
    [many, "body/edits must not have more than 10000 items"],
  ])("the body %.30s", async (body, message) => {
    const answer = await post(body);
    expect([answer.status, errorCode(answer)]).toEqual([400, "BAD_REQUEST"]);
    expect(answer.text).toContain(message);
  });

  test("an edit beyond the end, and a merge without its base", async () => {
    expect(errorCode(await post('{"edits":[[7,0,"x"]]}'))).toBe("BAD_REQUEST");
    expect(errorCode(await post('{"text":"x"}', "merge"))).toBe("BAD_REQUEST");
    expect(errorCode(await post('{"base":"y","text":"x"}', "merge"))).toBe("NOT_FOUND");
  });

  test("a key and a namespace that are none", async () => {
    const bad = await ask(fixture.socketPath, "GET", `/v1/doc/${ns}/%00`);
    expect(errorCode(bad)).toBe("BAD_KEY");
    expect(errorCode(await ask(fixture.socketPath, "GET", "/v1/doc/No/k"))).toBe("BAD_NAMESPACE");
  });
});

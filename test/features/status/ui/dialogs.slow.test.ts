/** How the page's dialogs cancel, keep typed text, and show keys, versions and namespaces. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { describe, expect, test } from "vitest";
import { settled, sharedFolder, soon, write } from "../../../../harness/folder-of-test.ts";
import { press, submit, told } from "../../../daemon/in-browser/ui-page.ts";
import { browserPair } from "./browser-pair.ts";

/** Holds back the page's next request that matches. Resolves, once it is made, with a function that lets it go on. */
function holdBack(page: Page, path: RegExp): Promise<() => Promise<void>> {
  return new Promise((resolve) => {
    void page.route(path, (route) => resolve(() => route.continue()), { times: 1 });
  });
}

/** Declines each question, and counts them. */
function decline(page: Page): { count: number } {
  const questions = { count: 0 };
  page.on("dialog", (question) => void question.dismiss().then(() => questions.count++));
  return questions;
}

describe("the page", () => {
  const pair = browserPair();
  const one = (line: string, ...paths: string[]) => pair.run("one", line, ...paths);
  const other = (line: string, ...paths: string[]) => pair.run("other", line, ...paths);

  test("leads from the warning of a lost write to that write, and dismisses the warning", async () => {
    await pair.loseWrite("colour");
    const page = await pair.open("");
    const warning = page.getByRole("listitem").filter({ hasText: "erased this node's changes" });
    await warning.getByRole("link", { name: "Show the key" }).press("Enter");
    await page.getByText("one: “red”").waitFor();
    await warning.getByRole("button").press("Enter");
    await submit(page, "Dismiss");
    await warning.waitFor({ state: "detached" });
  });

  test("writes nothing after Cancel, while a dialog is still checking", async () => {
    const page = await pair.open("members");
    const preview = holdBack(page, /members\/losses/);
    const requests: string[] = [];
    page.on("request", (request) => requests.push(request.url()));
    page.on("dialog", (question) => void question.accept());
    await press(page, "Tag other");
    await submit(page, "Save", { Tags: "role=hr" });
    const release = await preview;
    await submit(page, "Cancel");
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await release();
    await press(page, "Tag other");
    await submit(page, "Save", { Tags: "room=attic" });
    await told(page, "Saved");
    expect(requests.filter((url) => url.includes("members/tag"))).toHaveLength(1);
  });

  test("does not offer to cancel a write that it has sent", async () => {
    await one("kv put sent 1");
    const page = await pair.open("keys?ns=default&key=sent");
    const deletion = holdBack(page, /kv\/default\/sent\?ifMatch/);
    await press(page, "Delete");
    await submit(page, "Delete");
    const release = await deletion;
    const cancel = page.getByRole("button", { name: "Cancel", disabled: true });
    await cancel.dispatchEvent("click");
    for (const _ of [1, 2, 3]) await page.keyboard.press("Escape");
    await cancel.waitFor();
    await release();
    await told(page, "Deleted sent");
  });

  test("asks before it drops typed text, however often Escape is pressed", async () => {
    await one("kv put typed 1");
    const page = await pair.open("keys?ns=default&key=typed");
    const questions = decline(page);
    const value = page.getByRole("textbox", { name: "Value" });
    await press(page, "Edit");
    await value.press("Escape");
    await value.waitFor({ state: "detached" });
    await press(page, "Edit");
    await value.fill("a long text");
    for (const count of [1, 2, 3]) {
      await page.keyboard.press("Escape");
      await expect.poll(() => questions.count).toBe(count);
      await value.waitFor();
    }
    await submit(page, "Cancel");
    await expect.poll(() => questions.count).toBe(4);
    expect(await value.inputValue()).toBe("a long text");
  });

  test("keeps an unsaved document open, however often Escape is pressed", async () => {
    await pair.prepend("one", "unsaved", "first");
    const page = await pair.open("keys?ns=default&key=unsaved");
    const questions = decline(page);
    await press(page, "Edit");
    await page.getByText("Saved", { exact: true }).waitFor();
    await page.route(/v1\/doc\//, (route) => route.abort());
    const area = page.getByRole("textbox", { name: "unsaved" });
    await area.fill("second");
    await page.getByText("Not saved").waitFor();
    for (const count of [1, 2, 3]) {
      await page.keyboard.press("Escape");
      await expect.poll(() => questions.count).toBe(count);
      await area.waitFor();
    }
  });

  test("gives a key an expiry, shows it, and removes it", async () => {
    const target = { ns: "default", key: "token" };
    const leftMs = async (): Promise<number | undefined> => {
      const { expiresAt } = await pair.one.client.request("GET /v1/kv/{ns}/{key}", target);
      return expiresAt && expiresAt - Date.now();
    };
    const page = await pair.open("keys?ns=default&key=token");
    await press(page, "New key");
    await submit(page, "Save", { Key: "token", Value: "abc", Expires: "soon" });
    await page.getByRole("alert").getByText("must be a time such as").waitFor();
    await submit(page, "Save", { Expires: "60d" });
    await told(page, "Saved");
    expect(await leftMs()).toBeCloseTo(60 * 86_400_000, -5);
    await press(page, "Edit");
    expect(await page.getByLabel("Expires").inputValue()).toBe("59 d 23 h");
    await submit(page, "Save", { Expires: "" });
    await expect.poll(leftMs).toBeUndefined();

    await press(page, "History");
    await page.getByRole("radio", { name: "(current)" }).check();
    await submit(page, "Restore");
    await told(page, "Nothing was changed");
    await press(page, "Edit");
    await submit(page, "Save", { Expires: "1s" });
    await page.getByText("token: expired").waitFor();
    await press(page, "Undo");
    await page.getByText(/expires 1.0 s after it is restored/).waitFor();
  });

  test("follows an open set of a private namespace, and offers a denied member its old copy", async () => {
    await other("namespace create @pay --write one");
    await one("namespace join @pay");
    await other("set add -n @pay staff ann");
    const page = await pair.open("keys?ns=@pay&key=staff");
    await page.getByRole("listitem").getByText("ann").waitFor();
    await other("set add -n @pay staff bob");
    await page.getByRole("listitem").getByText("bob").waitFor();

    await other("namespace deny @pay one");
    await page.goto(page.url().replace(/\?.*/, "?ns=default"));
    const choice = page.getByLabel("Namespace");
    await expect
      .poll(async () => (await choice.getByRole("option").allInnerTexts()).join(), soon)
      .toMatch(/default,@pay\.old-\d$/);
    await choice.selectOption({ index: (await choice.getByRole("option").count()) - 1 });
    await page.getByRole("button", { name: "staff" }).waitFor();
  });

  test("finds the discarded side of a conflict by part of its name, and restores it in place", async () => {
    const files = { "budget.doc": "kept", "budget.conflict-0123abcd.doc": "discarded" };
    const { name, both } = await sharedFolder(pair, files);
    const page = await pair.open(`folders?name=${name}&path=udge`);
    await press(page, "Compare budget.doc");
    await page.getByRole("radio", { name: "budget.doc" }).check();
    await submit(page, "Keep");
    await both({ "budget.doc": "kept" });
    const row = page.getByRole("listitem").filter({ hasText: "was a conflict copy" });
    await press(row, "Restore budget.doc");
    await submit(page, "Restore");
    await both({ "budget.doc": "discarded" });
    await press(row, "Restore budget.doc");
    await told(page, "already has this content");
  });

  test("says why a file of an unshared folder cannot be restored, and lists no folder as a namespace", async () => {
    const path = join(pair.folder, "alone");
    write(path, { gone: "1", stays: "2" });
    const json = { path, write: [pair.one.info.peerId] };
    await pair.one.client.request("POST /v1/folders/{name}", { name: "alone", json });
    await settled(pair.one, "alone");
    rmSync(join(path, "gone"));
    const page = await pair.open("folders?name=alone");
    await press(page, "Restore gone");
    await submit(page, "Restore");
    await page.getByRole("alert").getByText("no other member has ever had").waitFor();
    await submit(page, "Cancel");

    await one("folder leave --force alone");
    await page.getByRole("region", { name: "Folders", exact: true }).waitFor();
    await page.getByRole("link", { name: "Keys" }).press("Enter");
    expect(await page.getByLabel("Namespace").innerText()).not.toContain("alone");
  });

  test("shows the text of a document once, if it is deleted while two members type", async () => {
    await pair.prepend("one", "minutes", "agenda");
    await other("doc get minutes");
    const view = "keys?ns=default&key=minutes";
    const pages = [await pair.open(view), await pair.open(view, "other")];
    const updates = [];
    for (const page of pages) {
      await press(page, "Edit");
      await page.getByText("Saved", { exact: true }).waitFor();
      const update = holdBack(page, /minutes\/update/);
      await page.getByRole("textbox", { name: "minutes" }).press("x");
      updates.push(await update);
    }
    await one("doc del minutes");
    for (const page of pages) await page.getByText("This document was deleted").waitFor();
    for (const release of updates) await release();
    const [first, second] = pages as [Page, Page];
    await press(first, "Create it again with this text");
    await first.getByText("Saved", { exact: true }).waitFor();
    await other("doc get minutes");
    await press(second, "Create it again with this text");
    await second.getByRole("alert").getByText("already exists").waitFor();
    expect((await other("doc get minutes")).match(/agenda|x/g)?.toSorted()).toEqual([
      "agenda",
      "x",
    ]);
  });

  // This test stops a daemon, so it comes last.
  test("shows a service as down once its only provider has stopped", async () => {
    await other("service expose wiki --tcp 9 --allow all");
    const page = await pair.open("");
    const services = page.getByRole("region", { name: "Services" });
    await services.getByText("1 provider").waitFor();
    pair.other.askToStop();
    await services.getByText("no provider is online").waitFor();
  });
});

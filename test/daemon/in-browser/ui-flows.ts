/** What people change through the page of `coterie ui`. Outcomes are checked on the other member where they can be. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { joinFolder, settled, soon, treeOf, write } from "../../../harness/folder-of-test.ts";
import { coterie } from "../../../harness/coterie-command.ts";
import { launchDaemon } from "../../../harness/daemon-process.ts";
import type { Setup } from "./setup.ts";
import { press, signIn, submit, told } from "./ui-page.ts";

export function testFlows(setup: () => Setup): void {
  const at = (...parts: string[]): string => join(setup().folder, ...parts);
  const onOther = (...words: string[]) => coterie(words, setup().other.daemon.info);
  const onOne = (...words: string[]) => coterie(words, setup().one.daemon.info);
  const otherHas = (key: string, value: string) => {
    const read = async () => (await onOther("kv", "get", key)).out.replace(/\n$/, "");
    return expect.poll(read, soon).toBe(value);
  };

  test("a machine is invited, told apart from its namesake, tagged and removed", async () => {
    const { page } = await signIn(setup(), "members");
    await press(page, "Invite a machine");
    await submit(page, "Create ticket", { Machines: "two" });
    await page.getByRole("alert").getByText("uses must be a whole number from 1 to").waitFor();
    await submit(page, "Create ticket", { Machines: "2", Tags: "room" });
    await page.getByRole("alert").getByText("write a tag as NAME=VALUE").waitFor();
    await submit(page, "Create ticket", { Tags: "room=attic" });
    const ticket = await page.getByRole("textbox", { name: "Ticket" }).inputValue();
    await page.keyboard.press("Escape");
    const third = await launchDaemon({
      dataDir: at("third"),
      words: ["--name", "other", "--join", ticket],
    });
    onTestFinished(() => third.kill());
    const name = `other …${third.info.peerId.slice(-8)}`;
    const tags = async () => {
      const { members } = await setup().other.daemon.client.request("GET /v1/members");
      return members.find(({ peerId, rank }) => peerId === third.info.peerId && rank !== null)
        ?.tags;
    };
    await expect.poll(tags, soon).toEqual({ room: "attic" });

    await page
      .getByRole("listitem")
      .filter({ hasText: "1 of 2 used" })
      .getByRole("button")
      .press("Enter");
    await submit(page, "Revoke");
    await page.getByText("1 of 2 used").waitFor({ state: "detached" });

    await press(page, `Tag ${name}`);
    await submit(page, "Save", { Tags: "room=cellar\nrole=<b>" });
    await expect.poll(tags, soon).toEqual({ room: "cellar", role: "<b>" });
    await page.getByText("role=<b>").waitFor();
    await page.getByRole("link", { name: "Overview" }).press("Enter");
    await page.getByRole("img", { name: "Map of 3 members" }).waitFor();
    await page.goBack();

    await press(page, `Remove ${name}`);
    await page.getByRole("dialog").waitFor();
    await page.keyboard.press("Enter"); // the focus is on Cancel
    await page.getByRole("dialog").waitFor({ state: "detached" });
    expect(await tags()).toBeDefined();
    await page.keyboard.press("Enter"); // and back on the button that opened the dialog
    await submit(page, "Remove");
    await expect.poll(tags, soon).toBeUndefined();
    await page.getByRole("button", { name: "Tag other", exact: true }).waitFor();
  });

  test("a key is created, edited, deleted and undone, and nothing is overwritten unseen", async () => {
    const { page } = await signIn(setup(), "keys?ns=default");
    const json = '{"id":12345678901234567890}';
    await press(page, "New key");
    await submit(page, "Save", { Key: "a/b?#", Value: "{", Type: "JSON" });
    await page.getByRole("alert").getByText("JSON").waitFor();
    await submit(page, "Save", { Value: json });
    await otherHas("a/b?#", json);

    await page.getByRole("button", { name: "a/b?#" }).press("Enter");
    await press(page, "Edit");
    expect(await page.getByRole("textbox", { name: "Value" }).inputValue()).toBe(json);
    await onOne("kv", "put", "a/b?#", "theirs");
    await submit(page, "Save", { Value: "mine", Type: "Text" });
    await page.getByRole("alert").getByText("has changed meanwhile").waitFor();
    await page.getByRole("alert").getByText("theirs").waitFor();
    expect(await page.locator(":focus").innerText()).toBe("Cancel");
    await submit(page, "Save anyway");
    await otherHas("a/b?#", "mine");

    await press(page, "Delete");
    await submit(page, "Delete");
    await otherHas("a/b?#", "");

    await page.getByText("deleted by one").waitFor();
    await press(page, "Undo");
    await page.getByRole("dialog").getByText("“mine” by one").waitFor();
    await submit(page, "Undo");
    await otherHas("a/b?#", "mine");
    await page.getByRole("row", { name: "a/b?# mine" }).waitFor();
    await press(page, "History");
    await page.getByRole("radio", { name: "theirs" }).press("Space");
    await submit(page, "Restore");
    await otherHas("a/b?#", "theirs");
  });

  test("an edited key keeps its expiry, and a deleted one returns only on request", async () => {
    const read = async () => JSON.parse((await onOne("--json", "kv", "get", "token")).out);
    await onOne("kv", "put", "token", "abc", "--ttl", "1h");
    const { expiresAt } = await read();
    const { page } = await signIn(setup(), "keys?ns=default&key=token");
    await press(page, "Edit");
    await submit(page, "Save", { Value: "edited" });
    await otherHas("token", "edited");
    expect(Math.abs((await read()).expiresAt - expiresAt)).toBeLessThan(60_000);

    await press(page, "Edit");
    await page.getByRole("dialog").waitFor();
    await onOne("kv", "del", "token");
    await submit(page, "Save", { Value: "again" });
    await page.getByRole("alert").getByText("was deleted or has expired").waitFor();
    await submit(page, "Save anyway");
    await otherHas("token", "again");
  });

  test("another member's share is browsed, downloaded and saved", async () => {
    const [html, large] = ["<script>alert(1)</script>", randomBytes(1_100_000)];
    write(at("site"), { "sub dir/ä.html": html, large });
    await onOther("share", "add", at("site"));
    await onOther("share", "add", at("site", "large"));
    const { page, complaints } = await signIn(setup(), "shares");
    const download = async (name: string): Promise<Buffer> => {
      const [file] = await Promise.all([
        page.waitForEvent("download"),
        press(page, `Download ${name}`),
      ]);
      expect(file.suggestedFilename()).toBe(name);
      return readFileSync(await file.path());
    };
    expect((await download("large")).equals(large)).toBe(true);
    await press(page, "Save site");
    await submit(page, "Save", { "New directory": at("saved") });
    await told(page, "Saved site");
    expect(treeOf(at("saved"))).toEqual(treeOf(at("site")));

    await page.getByRole("link", { name: "site" }).press("Enter");
    await page.getByRole("link", { name: "sub dir" }).press("Enter");
    expect(String(await download("ä.html"))).toBe(html);
    expect(complaints).toEqual([]);
  });

  test("a folder is added and paused, its conflict resolved, and the discarded version restored", async () => {
    const { one, other } = setup();
    const bothHave = (tree: Record<string, string>) =>
      expect.poll(() => [treeOf(at("a")), treeOf(at("b"))], soon).toEqual([tree, tree]);
    const { page } = await signIn(setup(), "folders");
    await press(page, "Add a folder");
    await submit(page, "Add", { Directory: at("a"), Name: "notes" });
    await page.getByRole("alert").getByText("no such file").waitFor();
    write(at("a"), { "plan.doc": "first" });
    await submit(page, "Add");
    await joinFolder(other.daemon, "notes", at("b"));
    await page.getByRole("link", { name: "notes" }).press("Enter");
    await page.getByText("up to date").waitFor();
    await bothHave({ "plan.doc": "first" });

    await press(page, "Pause notes");
    await told(page, "Paused");
    write(at("a"), { "plan.doc": "earlier" });
    write(at("b"), { "plan.doc": "the later one" });
    await settled(other.daemon, "notes");
    await press(page, "Resume notes");
    const conflict = page.getByRole("listitem").filter({ hasText: "A conflict copy" });
    await conflict.waitFor();
    await settled(one.daemon, "notes");
    await press(conflict, "Compare plan.doc");
    await page.getByRole("radio", { name: "conflict" }).press("Space");
    write(at("b"), { "plan.doc": "saved while the dialog was open" });
    await expect.poll(() => treeOf(at("a"))["plan.doc"], soon).toContain("dialog");
    await submit(page, "Keep");
    await page.getByRole("alert").getByText("has changed meanwhile").waitFor();
    await page.keyboard.press("Escape");

    const { "plan.doc": winner = "", ...copies } = treeOf(at("a"));
    await press(conflict, "Compare plan.doc");
    await page.getByRole("radio", { name: "conflict" }).press("Space");
    await submit(page, "Keep");
    await bothHave({ "plan.doc": Object.values(copies)[0]! });
    await page.getByText("There are no conflicts.").waitFor();

    await press(
      page
        .getByRole("listitem")
        .filter({ hasText: `${winner.length} B by` })
        .first(),
      "Restore plan.doc",
    );
    await submit(page, "Restore");
    await bothHave({ "plan.doc": winner });
  });

  test("another member's folder is joined, with its progress", async () => {
    const { client } = setup().other.daemon;
    const limitDownloads = async (rate: string): Promise<void> => {
      await onOne("config", "set", "files.downloadRate", rate);
      await onOne("config", "reload");
    };
    write(at("photos"), { cat: randomBytes(5_000_000) });
    await client.request("POST /v1/folders/{name}", {
      name: "photos",
      json: { path: at("photos") },
    });
    await limitDownloads("500KB");
    const { page } = await signIn(setup(), "folders");
    await press(page, "Join photos");
    await submit(page, "Join", { Directory: at("joined") });
    await page.getByRole("progressbar", { name: "to download" }).waitFor();
    await limitDownloads("0");
    await expect.poll(() => treeOf(at("joined")), soon).toEqual(treeOf(at("photos")));
  });

  test("access to a private namespace is given and taken", async () => {
    const otherMay = (access: string) => {
      const list = () =>
        setup().other.daemon.client.request("GET /v1/namespaces/{ns}", { ns: "@pay" });
      return expect.poll(list, soon).toMatchObject({ access });
    };
    const { page } = await signIn(setup(), "access");
    await press(page, "New namespace");
    await submit(page, "Create", { Name: "pay" });
    await otherMay("none");
    await press(page, "Add a rule");
    const who = page.getByRole("combobox", { name: "Who" });
    expect(await who.inputValue()).toBe("");
    expect(await who.getByRole("option").allInnerTexts()).not.toContain("one");
    await submit(page, "Save");
    expect(await page.locator("select:invalid").count()).toBe(1);
    await submit(page, "Save", { Who: "other", Access: "may read" });
    await otherMay("read");
    await press(page, "Change other");
    await submit(page, "Save", { Access: "has no access" });
    await otherMay("none");

    await onOther("namespace", "create", "@theirs", "--read", "one");
    await onOther("kv", "put", "-n", "@theirs", "salary", "secret");
    await page.getByRole("link", { name: "Access" }).press("Enter");
    await press(page, "Join @theirs");
    await page.getByRole("link", { name: "Keys" }).press("Enter");
    await page.getByLabel("Namespace").selectOption("@theirs");
    await page.getByRole("row", { name: "salary secret" }).waitFor();
  });

  test("jobs, schedules and the doctor's warnings are shown", async () => {
    const { client } = setup().one.daemon;
    const when = { cron: "0 3 1 1 *", timeZone: "UTC" };
    const json = {
      when,
      catchUp: "none" as const,
      command: [process.execPath, "--bad-option"],
      folder: at(),
    };
    await client.request("PUT /v1/schedules/{name}", { name: "yearly", json });
    await client.request("POST /v1/schedules/{name}/runs", { name: "yearly" });
    await client.request("PUT /v1/schedules/{name}", {
      name: "daily",
      json: { ...json, when: { everyMs: 86_400_000 }, command: ["echo", "a b"] },
    });
    expect(await onOne("run", "--detach", "--", "echo", "<i>")).toMatchObject({ code: 0 });
    const { page, complaints } = await signIn(setup(), "jobs");
    await page.getByText("echo 'a b' · every day ·").waitFor();
    await page
      .getByRole("listitem")
      .filter({ hasText: /yearly.*0 3 1 1.*failed/ })
      .waitFor();
    await page
      .getByRole("listitem")
      .filter({ hasText: /echo '<i>'.*queued/ })
      .waitFor();

    await page.getByRole("link", { name: "Health" }).press("Enter");
    const { checks } = await client.request("GET /v1/doctor");
    const { remedy } = checks.find(
      ({ verdict, detail }) => verdict === "warn" && detail.includes("yearly"),
    )!;
    await page.getByRole("region", { name: "Checks" }).getByText(remedy!).waitFor();
    expect(complaints).toEqual([]);
  });
}

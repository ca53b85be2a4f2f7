/** Every dialog of the page acts on what it showed. If that has changed, the dialog says so and writes nothing. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { describe, expect, test } from "vitest";
import { root } from "../../../../harness/daemon-process.ts";
import { settled, sharedFolder, soon, treeOf, write } from "../../../../harness/folder-of-test.ts";
import { press, submit } from "../../../daemon/in-browser/ui-page.ts";
import { browserPair } from "./browser-pair.ts";

type Stale = {
  /** Has the dialog open. */
  readonly page: Page;
  readonly change: () => Promise<unknown>;
  /** What the user enters before submitting. */
  readonly fields?: Record<string, string>;
  readonly says?: string | RegExp;
  /** Reads what the action would change. */
  readonly read: () => unknown;
};
type Put = (member: "one" | "other", value: string) => Promise<unknown>;
type Case = readonly [action: string, variant: string, prepare: () => Promise<Stale>];

/** It ends the browser's own session, and shows no data. */
const withoutData = ["sign out"];

describe("a dialog whose data has changed", () => {
  const pair = browserPair();
  const one = (line: string, ...paths: string[]) => pair.run("one", line, ...paths);
  const other = (line: string, ...paths: string[]) => pair.run("other", line, ...paths);
  const at = (name: string): string => join(pair.folder, name);
  const untilOne = (line: string, text: string) =>
    expect.poll(() => one(line), soon).toContain(text);

  async function dialog(view: string, button: string): Promise<Page> {
    const page = await pair.open(view);
    await page.getByRole("button", { name: button, exact: true }).first().press("Enter");
    await page.getByRole("dialog").waitFor();
    return page;
  }

  /** Writes by a command in which `$` stands for the value. */
  const by =
    (line: string): Put =>
    (member, value) =>
      pair.run(member, line.replace("$", value));
  const toDocument =
    (key: string): Put =>
    (member, value) =>
      pair.prepend(member, key, value);

  /** The other member makes the change. */
  async function keyDialog(key: string, button: string, put: Put): Promise<Stale> {
    // The latest entry is enough, and earlier ones change by themselves when they are redacted.
    const latest = async (): Promise<string | undefined> => {
      const target = { ns: "default", key };
      const { types } = await pair.one.client.request("GET /v1/explain/{ns}/{key}", target);
      return types[0]?.entries[0]?.hash;
    };
    for (const value of ["1", "2"]) await put("one", value);
    await one("sync");
    const before = await latest();
    const change = async (): Promise<void> => {
      await put("other", "3");
      await expect.poll(latest, soon).not.toEqual(before);
    };
    return { page: await dialog(`keys?ns=default&key=${key}`, button), change, read: latest };
  }

  async function newKeyDialog(type: string, put: Put, get: string): Promise<Stale> {
    const fields = { Key: get.split(" ").at(-1)!, Value: "mine", Type: type };
    const page = await dialog("keys?ns=default", "New key");
    return {
      page,
      fields,
      change: () => put("one", "theirs"),
      says: "already exists",
      read: () => one(get),
    };
  }

  async function memberDialog(button: string): Promise<Stale> {
    await one("members tag other role=hr");
    const read = async (): Promise<unknown> => {
      const { members } = await pair.one.client.request("GET /v1/members");
      return members.map(({ name, rank, tags }) => ({ name, rank, tags }));
    };
    const page = await dialog("members", button);
    return { page, change: () => one("members tag other team=home"), read };
  }

  async function restoreDialog(change: (roots: { a: string; b: string }) => Promise<unknown>) {
    const folder = await sharedFolder(pair, { "plan.doc": "first" });
    write(folder.b, { "plan.doc": "second" });
    await folder.both({ "plan.doc": "second" });
    const page = await dialog(`folders?name=${folder.name}`, "Restore plan.doc");
    return { page, change: () => change(folder), read: () => treeOf(folder.a) };
  }

  async function conflictDialog(isPublished: boolean): Promise<Stale> {
    const files = { "a.doc": "mine", "a.conflict-0123abcd.doc": "theirs" };
    const { name, a, b, both } = await sharedFolder(pair, files);
    const page = await dialog(`folders?name=${name}`, "Compare a.doc");
    await page.getByRole("radio", { name: "conflict" }).check();
    const change = async (): Promise<void> => {
      write(isPublished ? b : a, { "a.doc": "new work" });
      if (isPublished) await both({ ...files, "a.doc": "new work" });
    };
    return { page, change, read: () => treeOf(a) };
  }

  const deletions = Object.entries({
    value: by("kv put value $"),
    multi: by("kv put --multi multi $"),
    record: by("record set record field=$"),
    counter: by("counter add counter $"),
    log: by("log append log $"),
    doc: toDocument("doc"),
  }).map(([key, put]): Case => ["delete key", key, () => keyDialog(key, "Delete", put)]);

  const cases: readonly Case[] = [
    [
      "dismiss",
      "",
      async () => {
        await pair.loseWrite("lost");
        const page = await pair.open("");
        await page.getByRole("button", { name: /^Dismiss .*"lost"/ }).press("Enter");
        await page.getByRole("dialog").waitFor();
        const change = async (): Promise<void> => {
          await pair.loseWrite("lost", "-n second");
          await untilOne("dismiss --dry-run", "second");
        };
        return { page, change, read: () => one("dismiss --dry-run") };
      },
    ],
    ...deletions,
    ["new key", "a value", () => newKeyDialog("Text", by("kv put new $ --ttl 1h"), "kv get new")],
    [
      "new key",
      "a document",
      () =>
        newKeyDialog(
          "Document, which several people can edit at once",
          toDocument("draft"),
          "doc get draft",
        ),
    ],
    [
      "edit key",
      "",
      async () => ({
        ...(await keyDialog("edited", "Edit", by("kv put edited $"))),
        fields: { Value: "mine" },
      }),
    ],
    ["undo key", "", () => keyDialog("undone", "Undo", by("kv put undone $"))],
    [
      "restore key",
      "",
      async () => {
        const stale = await keyDialog("restored", "History", by("kv put restored $"));
        await stale.page.getByRole("radio", { name: "“1”" }).check();
        return stale;
      },
    ],
    [
      "tag member",
      "",
      async () => ({
        ...(await memberDialog("Tag other")),
        fields: { Tags: "role=hr\nroom=attic" },
      }),
    ],
    ["remove member", "", () => memberDialog("Remove other")],
    [
      "set rule",
      "",
      async () => {
        await one("namespace create @hr --read other");
        const page = await dialog("access?ns=@hr", "Change other");
        const read = async () =>
          (await pair.one.client.request("GET /v1/namespaces/{ns}", { ns: "@hr" })).rules;
        return {
          page,
          fields: { Access: "may read and write" },
          change: () => one("namespace deny @hr other"),
          read,
        };
      },
    ],
    [
      "new namespace",
      "",
      async () => {
        const change = async (): Promise<void> => {
          await other("namespace create @taken");
          await other("sync");
        };
        const read = async () =>
          (await pair.one.client.request("GET /v1/namespaces")).namespaces.map(({ id }) => id);
        const page = await dialog("access", "New namespace");
        return { page, fields: { Name: "taken" }, change, says: "already exists", read };
      },
    ],
    [
      "invite",
      "",
      async () => {
        write(at("diary"), { today: "private" });
        const page = await dialog("members", "Invite a machine");
        return {
          page,
          change: () => one("folder add", at("diary")),
          read: () => one("--json invite ls"),
        };
      },
    ],
    [
      "revoke invitation",
      "",
      async () => {
        const id = (await pair.one.client.request("POST /v1/invite")).invitation.id.slice(0, 8);
        const page = await dialog("members", `Revoke ${id}`);
        return {
          page,
          change: () => one(`invite revoke ${id}`),
          says: "no invitation",
          read: () => one("--json invite ls"),
        };
      },
    ],
    [
      "save share",
      "",
      async () => {
        write(at("site"), { page: "first" });
        await one("share add", at("site"));
        const change = (): Promise<string> => {
          write(at("site"), { page: "second" });
          return one("share add --replace", at("site"));
        };
        const page = await dialog("shares", "Save site");
        return {
          page,
          fields: { "New directory": at("saved") },
          change,
          read: () => existsSync(at("saved")),
        };
      },
    ],
    [
      "add folder",
      "",
      async () => {
        for (const path of ["mine", "music"]) write(at(path), { song: path });
        const change = async (): Promise<void> => {
          await other("folder add", at("music"));
          await untilOne("folder ls", "music");
        };
        const page = await dialog("folders", "Add a folder");
        const fields = { Directory: at("mine"), Name: "music" };
        return { page, fields, change, says: "is in use", read: () => readdirSync(at("mine")) };
      },
    ],
    [
      "join folder",
      "",
      async () => {
        write(at("photos"), { cat: "1" });
        await other("folder add", at("photos"));
        const change = async (): Promise<void> => {
          await other("namespace deny @photos all");
          await untilOne("folder ls", "no access");
        };
        const page = await dialog("folders", "Join photos");
        return {
          page,
          fields: { Directory: at("joined") },
          change,
          says: /access|may not/,
          read: () => treeOf(at("joined")),
        };
      },
    ],
    [
      "leave folder",
      "",
      async () => {
        const { name, a, pause } = await sharedFolder(pair, { old: "1" });
        await pause(pair.other, true);
        write(a, { "named.txt": "2" });
        await settled(pair.one, name);
        const page = await dialog(`folders?name=${name}`, `Leave ${name}`);
        const change = async (): Promise<void> => {
          write(a, { "thesis.txt": "3" });
          await settled(pair.one, name);
        };
        const read = async () =>
          (await pair.one.client.request("GET /v1/folders")).folders.map((each) => each.name);
        return { page, change, says: /thesis.txt|2 files/, read };
      },
    ],
    [
      "restore file",
      "saved by another member",
      () =>
        restoreDialog(async ({ a, b }) => {
          write(b, { "plan.doc": "new work" });
          await expect.poll(() => treeOf(a), soon).toEqual({ "plan.doc": "new work" });
        }),
    ],
    [
      "restore file",
      "saved here a moment ago",
      () => restoreDialog(async ({ a }) => write(a, { "plan.doc": "new work" })),
    ],
    ["resolve conflict", "saved by another member", () => conflictDialog(true)],
    ["resolve conflict", "saved here a moment ago", () => conflictDialog(false)],
  ];

  test("is covered here, whichever dialog it is", () => {
    const directory = join(root, "src/features/status/ui/page");
    const names = readdirSync(directory).flatMap((file) => {
      const source = readFileSync(join(directory, file), "utf8");
      const calls = source.matchAll(/\bAction\.(?:un)?conditional\b(?:\(\s*"([^"]+)")?/g);
      return Array.from(calls, ([, name]) => name ?? `an action without a literal name in ${file}`);
    });
    const covered = new Set([...cases.map(([action]) => action), ...withoutData]);
    expect(names.toSorted()).toEqual([...covered].toSorted());
  });

  test.for(cases)("says so, and writes nothing: %s %s", async ([action, , prepare]) => {
    const { page, change, fields = {}, says = "has changed meanwhile", read } = await prepare();
    const form = page.locator(`form[data-action="${action}"]`);
    const button = await form.getByRole("button").last().innerText();
    await change();
    const before = await read();
    await submit(page, button, fields);
    await form.getByRole("alert").getByText(says).first().waitFor();
    expect(await read()).toEqual(before);
    page.on("dialog", (question) => void question.accept());
    await press(form, "Cancel");
    await form.waitFor({ state: "detached" });
  });
});

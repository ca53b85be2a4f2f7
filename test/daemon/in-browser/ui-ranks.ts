/** The page of `coterie ui` offers each rank only what its daemon accepts. */
import { join } from "node:path";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { joinFolder, soon, write } from "../../../harness/folder-of-test.ts";
import { coterie } from "../../../harness/coterie-command.ts";
import { type DaemonProcess, launchDaemon } from "../../../harness/daemon-process.ts";
import type { Setup } from "./setup.ts";
import { press, signIn } from "./ui-page.ts";

async function buttonsIn(page: Page, section: string): Promise<string[]> {
  const buttons = await page.getByRole("region", { name: section }).getByRole("button").all();
  return Promise.all(
    buttons.map(async (each) => (await each.getAttribute("aria-label")) ?? each.innerText()),
  );
}

async function run({ info }: DaemonProcess, ...words: string[]): Promise<void> {
  await expect.poll(() => coterie(words, info), soon).toMatchObject({ code: 0 });
}

export function testRanks(setup: () => Setup): void {
  test("members and invitations can be managed only from a sufficient rank", async () => {
    const [owner, member] = [setup().one.daemon, setup().other.daemon];
    const invite = ({ client }: DaemonProcess, admin: boolean) =>
      client.request("POST /v1/invite", { query: { admin, uses: 2 } });
    const byOwner = await invite(owner, true);
    const words = ["--name", "admin", "--join", byOwner.ticket];
    const admin = await launchDaemon({ dataDir: join(setup().folder, "admin"), words });
    onTestFinished(async () => {
      await run(owner, "members", "remove", "admin");
      await admin.kill();
    });
    await run(admin, "invite");
    const byAdmin = await invite(admin, false);
    const ids = [byOwner, byAdmin].map(({ invitation }) => invitation.id.slice(0, 8));

    for (const { daemon, manages, revokes } of [
      { daemon: member, manages: [], revokes: [] },
      { daemon: admin, manages: ["other"], revokes: ids.slice(1) },
      { daemon: owner, manages: ["admin", "other"], revokes: ids },
    ]) {
      const { page } = await signIn(setup(), "members", daemon);
      for (const text of [`${ids[0]} by one`, `${ids[1]} by admin`])
        await page.getByText(text).waitFor();
      const invites = daemon === member ? [] : ["Invite a machine"];
      await expect
        .poll(() => buttonsIn(page, "Members"), soon)
        .toEqual([...invites, ...manages.flatMap((name) => [`Remove ${name}`, `Tag ${name}`])]);
      const offered = await buttonsIn(page, "Open invitations");
      expect(ids.filter((id) => offered.includes(`Revoke ${id}`))).toEqual(revokes);

      for (const name of ["admin", "one", "other"]) {
        const { err } = await coterie(["members", "tag", name, "checked=yes"], daemon.info);
        expect(err.includes("this needs"), err).toBe(!manages.some((each) => each === name));
      }
      if (daemon === member) continue;
      await press(page, "Invite a machine");
      await page.getByRole("dialog").waitFor();
      expect(await page.getByLabel("Make them admins").count()).toBe(Number(daemon === owner));
    }
  });

  test("a plain member sets access only to its own namespaces, and a reader changes no keys", async () => {
    const [owner, member] = [setup().one.daemon, setup().other.daemon];
    await run(owner, "namespace", "create", "@rules", "--read", "other");
    await run(owner, "kv", "put", "-n", "@rules", "bedtime", "nine");
    await run(member, "namespace", "join", "@rules");
    await run(member, "namespace", "create", "@diary");

    const { page } = await signIn(setup(), "access?ns=@rules", member);
    await page.getByText("Managers").waitFor();
    expect(await buttonsIn(page, "Access to @rules")).toEqual([]);
    await page.goto(page.url().replace("@rules", "@diary"));
    await page.getByRole("button", { name: "Add a rule" }).waitFor();

    await page.goto(page.url().replace(/#.*/, "#/keys?ns=@rules&key=bedtime"));
    await page.getByRole("row", { name: "bedtime nine" }).waitFor();
    expect(await buttonsIn(page, "Keys")).toEqual(["bedtime", "History"]);
    await press(page, "History");
    await page.getByRole("dialog").getByText("(current)").waitFor();
    expect(await page.getByRole("button", { name: "Restore" }).count()).toBe(0);
  });

  test("a reader of a folder can compare a conflict, but neither resolve it nor restore a version", async () => {
    const [owner, member] = [setup().one.daemon, setup().other.daemon];
    const path = join(setup().folder, "minutes");
    write(path, { "a.doc": "mine", "a.conflict-0123abcd.doc": "theirs" });
    await run(owner, "folder", "add", path, "--read", "other");
    await joinFolder(member, "minutes", `${path}-copy`);
    const { page } = await signIn(setup(), "folders?name=minutes", member);
    await press(page, "Compare a.doc");
    await page.getByRole("dialog").waitFor();
    expect(await page.getByRole("button", { name: "Keep" }).count()).toBe(0);
    await page.keyboard.press("Escape");

    write(path, { "a.doc": "later" });
    const versions = page.getByRole("region", { name: "Earlier versions" });
    await versions.getByText("4 B by one").waitFor();
    expect(await buttonsIn(page, "Earlier versions")).toEqual([]);
    await run(owner, "namespace", "allow", "@minutes", "other", "--write");
    await expect.poll(() => buttonsIn(page, "Earlier versions"), soon).toEqual(["Restore a.doc"]);
    await press(page, "Pause minutes");
    await expect.poll(() => buttonsIn(page, "Earlier versions"), soon).toEqual([]);
  });

  test("an open editor is read-only while its member is a reader", async () => {
    const [owner, member] = [setup().one.daemon, setup().other.daemon];
    await run(owner, "namespace", "create", "@drafts", "--write", "other");
    const target = { ns: "@drafts", key: "letter" };
    const json = { base: "", text: "Dear" };
    await owner.client.request("POST /v1/doc/{ns}/{key}/merge", { ...target, json });
    await run(member, "namespace", "join", "@drafts");
    const { page } = await signIn(setup(), "keys?ns=@drafts&key=letter", member);
    await press(page, "Edit");
    const area = page.getByRole("textbox", { name: "letter" });
    const untilOwnerHas = (text: string) =>
      expect
        .poll(() => owner.client.request("GET /v1/doc/{ns}/{key}", target), soon)
        .toMatchObject({ text });
    await area.fill("Dear Ann");
    await untilOwnerHas("Dear Ann");

    await run(owner, "namespace", "allow", "@drafts", "other", "--read");
    await page.getByRole("alert").getByText("may not change this document").waitFor();
    await area.press("x");
    await area.press("Control+z");
    expect(await area.inputValue()).toBe("Dear Ann");
    await run(owner, "namespace", "allow", "@drafts", "other", "--write");
    await area.fill("Dear Bob");
    await untilOwnerHas("Dear Bob");
  });

  test.for(["untrusted", "removed"])("a member that is %s is offered no writes", async (name) => {
    const owner = setup().one.daemon;
    await run(owner, "kv", "put", "-n", "shown", "motto", "hello");
    const query = { untrusted: name === "untrusted" };
    const { ticket } = await owner.client.request("POST /v1/invite", { query });
    const words = ["--name", name, "--join", ticket];
    const daemon = await launchDaemon({ dataDir: join(setup().folder, name), words });
    const remove = () => run(owner, "members", "remove", daemon.info.peerId, "--yes");
    onTestFinished(async () => {
      if (name === "untrusted") await remove();
      await daemon.kill();
    });
    const { page } = await signIn(setup(), "keys?ns=shown&key=motto", daemon);
    const isRemoved = name === "removed";
    await (
      isRemoved
        ? page.getByRole("row", { name: "motto hello" })
        : page.getByText("so it cannot read namespace shown")
    ).waitFor();
    if (isRemoved) await remove();

    await expect
      .poll(() => buttonsIn(page, "Keys"), soon)
      .toEqual(isRemoved ? ["motto", "History"] : []);
    for (const [view, title, creates] of [
      ["Folders", "Folders", "Add a folder"],
      ["Access", "Private namespaces", "New namespace"],
    ] as const) {
      await page.getByRole("link", { name: view }).press("Enter");
      await page.getByRole("region", { name: title }).waitFor();
      expect(await page.getByRole("main").innerText()).not.toContain(creates);
      expect(await page.getByRole("button", { name: "Join" }).count()).toBe(0);
    }
  });
}

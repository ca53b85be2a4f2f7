/** The page of `coterie ui` offers each rank only what its daemon accepts. */
import { join } from "node:path";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { joinFolder, soon, write } from "../../features/folders/folder-of-test.ts";
import { coterie } from "../../support/coterie-command.ts";
import { type DaemonProcess, launchDaemon } from "../../support/daemon-process.ts";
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

  test("a reader of a folder can compare a conflict, but not resolve it", async () => {
    const [owner, member] = [setup().one.daemon, setup().other.daemon];
    const path = join(setup().folder, "minutes");
    write(path, { "a.doc": "mine", "a.conflict-0123abcd.doc": "theirs" });
    await run(owner, "folder", "add", path, "--read", "other");
    await joinFolder(member, "minutes", `${path}-copy`);
    const { page } = await signIn(setup(), "folders?name=minutes", member);
    await press(page, "Compare a.doc");
    await page.getByRole("dialog").waitFor();
    expect(await page.getByRole("button", { name: "Keep" }).count()).toBe(0);
  });
}

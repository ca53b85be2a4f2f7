/** What the page of `coterie ui` says about who has the data. */
import { randomBytes } from "node:crypto";
import { renameSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import {
  detailsOf,
  settled,
  sharedFolder,
  soon,
  treeOf,
  write,
} from "../../../harness/folder-of-test.ts";
import { coterie } from "../../../harness/coterie-command.ts";
import type { Setup } from "./setup.ts";
import { press, signIn, submit, told } from "./ui-page.ts";

export function testCopies(setup: () => Setup): void {
  async function openFolder(files: Record<string, string>) {
    const pair = { one: setup().one.daemon, other: setup().other.daemon };
    const folder = await sharedFolder(pair, files);
    onTestFinished(async () => {
      for (const { info } of Object.values(pair))
        await coterie(["folder", "leave", "--force", folder.name], info);
    });
    const opened = await signIn(setup(), `folders?name=${folder.name}`);
    await opened.page.getByText("100%").waitFor();
    return { ...pair, ...folder, ...opened };
  }

  test("a file that no other member has shows in the verdict and at the member, until it is copied", async () => {
    const { page, complaints, other, name, a, pause } = await openFolder({});
    await pause(other, true);
    write(a, { new: "n".repeat(1_024) });
    const onlyHere = page.getByText(/^Only on this machine/).filter({ hasText: name });
    await onlyHere.getByText(`1 file (1.0 KiB) of folder ${name}`).waitFor();
    await page.getByText("100%").waitFor({ state: "detached" });
    await page.getByRole("link", { name: "Overview" }).press("Enter");
    await page.getByRole("row", { name: /other alive lacks.* 1 file \(1.0 KiB\)/ }).waitFor();
    await pause(other, false);
    await onlyHere.waitFor({ state: "detached" });

    await press(page, `Leave ${name}`);
    await submit(page, "Leave");
    await told(page, `Left ${name}`);
    expect(complaints).toEqual([]);
  });

  test("a folder's recent changes appear as they happen", async () => {
    const { page, complaints, a, b } = await openFolder({ "计划.doc": "1", old: "2" });
    const changes = page.getByRole("region", { name: "Recent changes" }).getByRole("listitem");
    const latest = (text: RegExp) => changes.first().filter({ hasText: text }).waitFor();
    await latest(/added by one/);
    write(b, { "计划.doc": "edited" });
    await latest(/计划.doc.*changed by other/);
    rmSync(join(a, "old"));
    await latest(/old.*deleted by one/);
    expect(await changes.count()).toBe(2);
    expect(complaints).toEqual([]);
  });

  test("leaving a folder names its last copies, even those written after the question", async () => {
    const { page, one, name, a, pause } = await openFolder({ old: "1" });
    await press(page, `Leave ${name}`);
    await page.getByRole("dialog").waitFor();
    await pause(one, true);
    write(a, { "thesis.txt": "2" });
    await submit(page, "Leave");
    await page.getByRole("alert").getByText("thesis.txt").waitFor();
    await submit(page, "Cancel");

    await press(page, `Leave ${name}`);
    await page.getByRole("alert").getByText("thesis.txt").waitFor();
    await submit(page, "Leave anyway");
    await told(page, `Left ${name}`);
    await expect(detailsOf(one, name)).rejects.toMatchObject({ code: "NOT_FOUND" });
    expect(treeOf(a)).toEqual({ old: "1", "thesis.txt": "2" });
  });

  test("the versions of a conflict show their lines, and when they were saved", async () => {
    const { page, one, other, a, b, pause } = await openFolder({ "plan.txt": "first" });
    for (const [daemon, root, year] of [
      [one, a, 2019],
      [other, b, 2021],
    ] as const) {
      await pause(daemon, true);
      write(root, { "plan.txt": `<b>${year}` });
      utimesSync(join(root, "plan.txt"), new Date(year, 5), new Date(year, 5));
    }
    await Promise.all([pause(one, false), pause(other, false)]);
    await expect.poll(() => Object.keys(treeOf(a)), soon).toHaveLength(2);
    await press(
      page.getByRole("listitem").filter({ hasText: "A conflict copy" }),
      "Compare plan.txt",
    );
    await page.getByText("A conflict copy · one's version lost to other's").waitFor();
    await page.getByRole("radio", { name: /by one, .*2019/ }).waitFor();
    await page.getByRole("radio", { name: /by other, .*2021/ }).waitFor();
    const lines = await page.getByRole("region", { name: "Differences" }).innerText();
    expect(lines).toContain("- <b>2021\n+ <b>2019");
  });

  test("disk space is counted when its view opens, and again only on request", async () => {
    const { page, one, name, a } = await openFolder({ old: "1" });
    let counts = 0;
    page.on("request", (request) => (counts += Number(request.url().includes("/usage"))));
    await page.clock.install();
    await page.getByRole("link", { name: "Usage" }).press("Enter");
    const files = page
      .getByRole("region", { name: `Folder ${name}:` })
      .getByRole("listitem")
      .filter({ hasText: /^files/ });
    await files.getByText(`coterie folder leave ${name}`).waitFor();
    writeFileSync(join(a, "large"), randomBytes(3 * 2 ** 20));
    await page.clock.runFor(10_000);
    await settled(one, name);
    await press(page, "Count again");
    await files.getByText("3.0 MiB").waitFor();
    const quota = page.getByRole("progressbar", { name: "quota for all members", exact: true });
    expect(await quota.count()).toBe(0);
    await press(page, "Show idle quotas");
    await quota.waitFor();
    expect(counts).toBe(2);
  });

  test("another member's problem is shown on request, and this node's own with its fix", async () => {
    const { page, one, other, name, a, b } = await openFolder({ old: "1" });
    let questions = 0;
    page.on(
      "request",
      (request) => (questions += Number(request.url().includes("/health/members"))),
    );
    await page.getByRole("link", { name: "Health" }).press("Enter");
    const row = page
      .getByRole("region", { name: "All members" })
      .getByRole("listitem")
      .filter({ hasText: /^other/ });
    await row.getByText(/version .* free/).waitFor();
    for (const root of [a, b]) renameSync(root, `${root}-unmounted`);
    await Promise.all([settled(one, name), settled(other, name)]);
    const { problems } = await one.client.request("GET /v1/health");
    const { message, fix } = problems.find(({ code }) => code === "FOLDER_STOPPED")!;
    for (const text of [message, fix]) await page.locator(".verdict.bad").getByText(text).waitFor();

    await press(page, "Check again");
    await row.getByText("unhealthy").waitFor();
    expect(await row.innerText()).toContain(name);
    expect(questions).toBe(2);
  });

  test("removing a member or denying it access names what only it has", async () => {
    const { one, other } = setup();
    const ns = "@vault";
    const succeeds = ({ daemon }: typeof one, ...words: string[]) =>
      expect.poll(() => coterie(words, daemon.info), soon).toMatchObject({ code: 0 });
    await succeeds(one, "namespace", "create", ns, "--write", "other");
    await succeeds(one, "kv", "put", "-n", ns, "key", "value");
    await succeeds(other, "namespace", "join", ns);
    await succeeds(one, "namespace", "purge", ns);
    const { page } = await signIn(setup(), `access?ns=${ns}`);
    const writers = async () =>
      (await one.daemon.client.request("GET /v1/namespaces/{ns}", { ns })).writers;

    await page.getByRole("link", { name: "Members" }).press("Enter");
    await press(page, "Remove other");
    await page.getByRole("alert").getByText(ns).waitFor();
    await submit(page, "Cancel");

    await page.goBack();
    await press(page, "Change other");
    await submit(page, "Save", { Access: "has no access" });
    await page.getByRole("alert").getByText(ns).waitFor();
    expect(await writers()).toContain("other");
    await submit(page, "Save anyway");
    await expect.poll(writers, soon).not.toContain("other");
  });
}

/** What the page of `coterie ui` says is exact, and stays true while it is open. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { coterie } from "../../../harness/coterie-command.ts";
import { launchOne, type Setup } from "./setup.ts";
import { press, signIn, submit } from "./ui-page.ts";

export function testStatements(setup: () => Setup): void {
  test("numbers keep their digits, in every type of key and in the history", async () => {
    const { client } = setup().one.daemon;
    const [ns, digits] = ["exact", "12345678901234567890123"];
    const value = { ns, type: "application/json", body: digits };
    await client.request("PUT /v1/kv/{ns}/{key}", { ...value, key: "plain" });
    await client.request("PUT /v1/multi/{ns}/{key}", { ...value, key: "multi" });
    await client.request("POST /v1/log/{ns}/{key}", { ...value, key: "diary" });
    const words = ["record", "set", "-n", ns, "fields", `id:=${digits}`];
    expect(await coterie(words, setup().one.daemon.info)).toMatchObject({ code: 0 });

    const { page } = await signIn(setup(), `keys?ns=${ns}&key=diary`);
    for (const key of ["plain", "multi", "fields"])
      await page.getByRole("row", { name: key }).getByText(digits).waitFor();
    await page.getByRole("listitem").getByText(digits).waitFor();
    await page.getByRole("button", { name: "plain" }).press("Enter");
    await press(page, "History");
    await page.getByRole("radio", { name: digits }).waitFor();
  });

  test("an error shows a path as it is", async () => {
    const { page } = await signIn(setup(), "folders");
    const path = join(setup().folder, "absent");
    await press(page, "Add a folder");
    await submit(page, "Add", { Directory: path, Name: "absent" });
    await page.getByRole("alert").getByText(path).waitFor();
    const style = 'getComputedStyle(document.querySelector("dialog .problem"), "::first-letter")';
    expect(await page.evaluate(`${style}.textTransform`)).toBe("none");
  });

  test("a forwarded service without a provider is down", async () => {
    const { client } = setup().one.daemon;
    const name = "nowhere";
    await client.request("POST /v1/services/{name}/forwards", { name, json: { listen: "0" } });
    const { page } = await signIn(setup());
    const row = page.getByRole("region", { name: "Services" }).getByRole("listitem");
    await row.filter({ hasText: name }).getByText("down").waitFor();
    await client.request("DELETE /v1/services/{name}/forwards", { name });
  });

  test("an invitation leaves the list when it expires", async () => {
    const { client } = setup().one.daemon;
    const query = { expiresMs: 600_000 };
    const { invitation } = await client.request("POST /v1/invite", { query });
    const { page } = await signIn(setup(), "members");
    const row = page.getByText(`${invitation.id.slice(0, 8)} by one`);
    await row.waitFor();
    await page.clock.setFixedTime(invitation.expiresAt + 1);
    await row.waitFor({ state: "detached" });
    expect(await page.getByRole("region", { name: "Open invitations" }).count()).toBe(1);
  });

  test("Health and Usage load once the daemon is back", async () => {
    const { one, folder } = setup();
    const open = async (view: string, text: string) => ({ ...(await signIn(setup())), view, text });
    const views = [
      await open("Health", "Other checks"),
      await open("Usage", "The data directory is"),
    ];
    await one.daemon.kill();
    for (const { page, view } of views) {
      await page.getByRole("link", { name: view }).press("Enter");
      await page.getByRole("alert").getByText("does not answer").first().waitFor();
    }
    one.daemon = await launchOne(join(folder, "one"));
    for (const { page, text } of views) {
      await page.getByText(text).waitFor();
      await expect
        .poll(() => page.getByText("does not answer").count(), { timeout: 20_000 })
        .toBe(0);
    }
  });
}

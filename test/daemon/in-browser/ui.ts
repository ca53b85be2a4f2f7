/** The page of `coterie ui`. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { until } from "../../../harness/daemon-process.ts";
import { soon } from "../../support/named-daemons.ts";
import { launchOne, type Setup } from "./setup.ts";
import { testAccessToPage } from "./ui-access.ts";
import { testCopies } from "./ui-copies.ts";
import { testFlows } from "./ui-flows.ts";
import { press, signIn, submit } from "./ui-page.ts";
import { testRanks } from "./ui-ranks.ts";
import { testStatements } from "./ui-statements.ts";

export function testPage(setup: () => Setup): void {
  const openPage = (view?: string) => signIn(setup(), view);

  function write(key: string, body: string): Promise<unknown> {
    const { client } = setup().other.daemon;
    return client.request("PUT /v1/kv/{ns}/{key}", {
      ns: "board",
      key,
      type: "text/plain",
      body,
    });
  }

  test("it shows members and their writes as they happen, as text", async () => {
    const { page, complaints } = await openPage();
    await page.getByRole("row", { name: "other alive" }).waitFor();
    await page.getByRole("row", { name: "alive this node -" }).waitFor();
    expect(page.url()).not.toContain("#");
    const members = await page.getByRole("region", { name: "Members", exact: true }).boundingBox();
    expect(members!.height).toBeGreaterThan(100);
    expect(members!.height).toBeLessThan(200);

    await page.getByRole("link", { name: "Keys" }).press("Enter");
    await write("greeting", "<img src=x onerror=alert(1)>");
    await page.getByRole("row", { name: "<img src=x onerror=alert(1)>" }).waitFor();
    await page.getByRole("button", { name: "greeting" }).press("Enter");
    await page.getByText("other: value").waitFor();
    expect(await page.locator("img").count()).toBe(0);
    expect(complaints).toEqual([]);
  });

  test("the Keys view opens on `default`, although other namespaces sort before it", async () => {
    const { client } = setup().one.daemon;
    for (const ns of ["attic", "default"])
      await client.request("PUT /v1/kv/{ns}/{key}", {
        ns,
        key: "room",
        type: "text/plain",
        body: ns,
      });
    const { page } = await openPage("keys");
    await page.getByRole("row", { name: "room default" }).waitFor();
  });

  test("it shows what sets, logs and documents hold", async () => {
    const { client } = setup().other.daemon;
    const ns = "board";
    await client.request("POST /v1/set/{ns}/{key}", {
      ns,
      key: "fruits",
      json: { add: ["apple"] },
    });
    const line = { type: "text/plain", body: "it rains" };
    await client.request("POST /v1/log/{ns}/{key}", { ns, key: "diary", ...line });
    const json = { base: "", text: "to do: <b>buy milk</b>" };
    await client.request("POST /v1/doc/{ns}/{key}/merge", { ns, key: "notes", json });

    const { page, complaints } = await openPage("keys?ns=board");
    for (const [key, contents] of [
      ["fruits", "apple"],
      ["diary", "it rains"],
      ["notes", json.text],
    ] as const) {
      await page.getByRole("button", { name: key }).click();
      await page.getByText(contents).waitFor();
    }
    expect(complaints).toEqual([]);
  });

  test("two people edit a document at the same time, and nothing is lost when the daemon restarts", async () => {
    const merge = (base: string, text: string) =>
      setup().other.daemon.client.request("POST /v1/doc/{ns}/{key}/merge", {
        ns: "board",
        key: "plan",
        json: { base, text },
      });
    await merge("", "first\nlast\n");
    const { page } = await openPage("members");
    await page.goto(page.url().replace("members", "keys?ns=board&key=plan"));
    await press(page, "Edit");
    const area = page.getByRole("textbox", { name: "plan" });
    const hasText = (text: string) => until(text, async () => (await area.inputValue()) === text);
    await hasText("first\nlast\n");

    await area.press("Control+End");
    await page.keyboard.type("mine");
    await page.getByText("Saved", { exact: true }).waitFor();
    await merge("first\nlast\nmine", "first\nmiddle\nlast\nmine");
    await hasText("first\nmiddle\nlast\nmine");

    const { one, folder } = setup();
    await one.daemon.kill();
    await page.keyboard.type(" too");
    await page.getByRole("alert").getByText("Not saved").waitFor();
    const question = page.waitForEvent("dialog");
    await page.evaluate("setTimeout(() => history.back())");
    await (await question).dismiss();
    await expect.poll(() => page.url()).toContain("key=plan");
    one.daemon = await launchOne(join(folder, "one"));
    await page.getByText("Saved", { exact: true }).waitFor();
    const expected = { text: "first\nmiddle\nlast\nmine too" };
    const read = () =>
      setup().other.daemon.client.request("GET /v1/doc/{ns}/{key}", { ns: "board", key: "plan" });
    await expect.poll(read, { timeout: 20_000 }).toMatchObject(expected);
    await page.keyboard.press("Escape");
    await area.waitFor({ state: "detached" });
  });

  test("New key makes a document, in which Ctrl-Z undoes only one's own typing", async () => {
    const { client } = setup().other.daemon;
    const target = { ns: "board", key: "计划" };
    const read = () => client.request("GET /v1/doc/{ns}/{key}", target).catch(String);
    const { page, complaints } = await openPage("keys?ns=board");
    const area = page.getByRole("textbox", { name: target.key });
    const bothHave = async (text: string): Promise<void> => {
      await expect.poll(() => area.inputValue(), soon).toBe(text);
      await expect.poll(read, soon).toMatchObject({ text });
    };
    const create = async (): Promise<void> => {
      await press(page, "New key");
      const Type = "Document, which several people can edit at once";
      await submit(page, "Save", { Key: target.key, Value: "first\n", Type });
    };
    await create();
    await bothHave("first\n");

    await page.keyboard.press("Control+End");
    await page.keyboard.insertText("mine");
    await bothHave("first\nmine");
    const json = { base: "first\nmine", text: "theirs\nfirst\nmine" };
    await client.request("POST /v1/doc/{ns}/{key}/merge", { ...target, json });
    await bothHave(json.text);
    await page.keyboard.press("Control+z");
    await page.keyboard.press("Control+z");
    await bothHave("theirs\nfirst\n");
    await page.keyboard.press("Control+Shift+z");
    await bothHave(json.text);

    await page.keyboard.press("Escape");
    await area.waitFor({ state: "detached" });
    expect(complaints).toEqual([]);
    await create();
    await page.getByRole("alert").getByText("this document already exists").waitFor();
  });

  test("ages advance while the daemon has nothing to send", async () => {
    await write("aging", "1");
    const { page } = await openPage("keys?ns=board");
    for (const hours of [1, 2, 3, 4, 5]) {
      await page.clock.setFixedTime(Date.now() + hours * 3_600_000);
      await page
        .getByRole("row", { name: "aging" })
        .getByText(new RegExp(`${hours} h.* ago`))
        .waitFor();
    }
  });

  test("a hidden page closes its stream", async () => {
    const { page } = await openPage("keys?ns=board");
    let streams = 1;
    page.on("request", (request) => (streams += Number(request.url().endsWith("/v1/updates"))));
    page.on(
      "requestfailed",
      (request) => (streams -= Number(request.url().endsWith("/v1/updates"))),
    );
    const setHidden = (isHidden: boolean): Promise<unknown> =>
      page.evaluate(`Object.defineProperty(document, "hidden", { value: ${isHidden}, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"))`);

    await setHidden(true);
    await until("the stream is closed", () => streams === 0);
    await write("while-hidden", "1");
    await setHidden(false);
    await page.getByRole("button", { name: "while-hidden" }).waitFor();
    expect(streams).toBe(1);
  });

  testFlows(setup);
  testCopies(setup);
  testRanks(setup);
  testStatements(setup);
  testAccessToPage(setup);
}

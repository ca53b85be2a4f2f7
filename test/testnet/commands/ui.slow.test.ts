/** The page of `coterie testnet ui` in a real browser, with real daemons. */
import { once } from "node:events";
import { createInterface } from "node:readline";
import { chromium, type Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { nodeState } from "../../../testnet/lab/processes/nodes.ts";
import { cutOff } from "../../../testnet/commands/ui/routes.ts";
import { chromiumProblem, executablePath } from "../../support/chromium.ts";
import { patient, startTestnet, type Testnet } from "../../support/testnet.ts";

async function openPage(testnet: Testnet): Promise<Page> {
  const browser = await chromium.launch({
    executablePath: executablePath!,
    args: ["--no-sandbox"],
  });
  onTestFinished(() => browser.close());
  const command = testnet.spawn("ui");
  const [url] = (await once(createInterface(command.stdout), "line")) as [string];
  const page = await browser.newPage();
  await page.goto(url);
  return page;
}

test(
  "its buttons cut off, pause and kill the selected nodes, and undo it",
  patient,
  async (context) => {
    context.skip(chromiumProblem !== undefined, chromiumProblem);
    const testnet = await startTestnet(3);
    const page = await openPage(testnet);
    const press = async (button: string, ...nodes: number[]): Promise<void> => {
      for (const node of nodes)
        await page.getByRole("checkbox", { name: `node-${node}` }).press("Space");
      await page.getByRole("button", { name: button }).press("Enter");
      await page.getByRole("status").getByText(`coterie testnet ${button}`).waitFor();
    };
    await page.getByText("All 3 nodes are running; their data is equal.").waitFor();

    await press("partition", 2);
    expect(testnet.record.partition).toEqual([[0, 1], [2]]);
    const alone = page.getByRole("group", { name: "Group 1" });
    await alone.getByText("sees 1 node", { exact: true }).waitFor();
    await press("heal");
    expect(testnet.record.partition).toBeNull();

    await press("pause", 1);
    await page.getByText("paused", { exact: true }).waitFor();
    await press("resume", 1);
    await press("kill", 0, 1);
    expect(testnet.record.nodes.map(nodeState)).toEqual(["stopped", "stopped", "running"]);
    await press("start", 0);
    await page.getByText("2 of 3 nodes are running").waitFor();
    await page.getByRole("button", { name: "pause" }).click();
    await page.getByText("select nodes first").waitFor();
    await page.getByRole("checkbox", { name: "node-1" }).press("Space");
    await page.getByRole("status").getByText("1 node selected").waitFor();
    await page.getByRole("button", { name: "pause" }).click();
    await page.getByText("nothing to pause: node-1 is stopped").waitFor();
    await press("pause", 2);
    await page
      .getByRole("status")
      .getByText(/ pause .* 2$/)
      .waitFor();
    await page.getByRole("checkbox", { name: "node-2" }).press("Space");
    await page.getByRole("button", { name: "start" }).click();
    await page.getByText("nothing to start: node-2 is paused").waitFor();
  },
);

test("a key diverges in a partition and merges, by keyboard", patient, async (context) => {
  context.skip(chromiumProblem !== undefined, chromiumProblem);
  const page = await openPage(await startTestnet(3));
  const { keyboard } = page;
  const values = (): Promise<string[]> => page.locator(".node .value").allTextContents();
  const expectValues = (...texts: string[]) =>
    expect.poll(values, { timeout: 30_000 }).toEqual(texts);
  /** Tab selects the text of a field, so typing replaces it. */
  const write = async (key: string, value: string, node: number): Promise<void> => {
    await page.getByRole("textbox", { name: "Key" }).selectText();
    await keyboard.insertText(key);
    await keyboard.press("Tab");
    await keyboard.insertText(value);
    await keyboard.press("Tab");
    await keyboard.press("Home");
    for (let step = 0; step < node; step++) await keyboard.press("ArrowDown");
    await keyboard.press("Tab");
    await keyboard.press("Enter");
  };
  const press = async (button: string, node: number): Promise<void> => {
    await page.getByRole("checkbox", { name: `node-${node}` }).press("Space");
    await page.getByRole("button", { name: button }).press("Enter");
    await page.getByRole("status").getByText(`coterie testnet ${button}`).waitFor();
  };
  const key = "../a?b=<i>&c#%";
  const markup = '<img src="x"><b>$(id)</b>';
  await page.getByText("No node has this key.").waitFor();

  await press("partition", 2);
  await write(key, "left", 1);
  await expectValues("left", "left", "not set");
  await write(key, markup, 2);
  await expectValues("left", "left", markup);
  await page.getByText("The nodes disagree: this key has 2 versions.").waitFor();
  expect(await page.locator("main :is(img, b, i)").count()).toBe(0);

  await press("heal", 2);
  await expectValues(markup, markup, markup);
  await page.getByText("Every node has the same value.").waitFor();

  await press("pause", 1);
  await write(key, "lost", 1);
  await page.getByText("node 1 is not running").waitFor();
  await expectValues(markup, markup);
  await write("k".repeat(1_025), "lost", 0);
  await page.locator(".problem").getByText("a key must be at most 1024 bytes").waitFor();
});

test(
  "the page opens on a key that differs, and keeps it after the heal",
  patient,
  async (context) => {
    context.skip(chromiumProblem !== undefined, chromiumProblem);
    const testnet = await startTestnet(2);
    await testnet.run("exec", "0", "--", "kv", "put", "agreed", "yes");
    await testnet.json("converge");
    await testnet.json("partition", "0", "1");
    await testnet.run("exec", "1", "--", "kv", "put", "colour", "blue");
    const page = await openPage(testnet);
    await page.getByRole("group", { name: "Group 1" }).getByText("blue").waitFor();
    await testnet.json("heal");
    await page.getByText("Every node has the same value.").waitFor();
    expect(await page.getByRole("textbox", { name: "Key" }).inputValue()).toBe("colour");
  },
);

test("nodes are cut off from their own side of a partition", () => {
  const nodes = Array.from({ length: 6 }, (_, index) => ({ index })) as never;
  const healed = { nodes, partition: null, oneWay: [] };
  expect(cutOff([4, 5], healed)).toEqual(["0-3", "4-5"]);
  const halves = {
    ...healed,
    partition: [
      [0, 1, 2],
      [3, 4, 5],
    ],
  };
  expect(cutOff([5], halves)).toEqual(["0-2", "3-4", "5"]);
  expect(cutOff([2, 3], halves)).toEqual(["0-1", "4-5", "2-3"]);
  const oneWay = [{ from: [0], to: [1] }];
  expect(cutOff([0, 1, 2], { ...halves, oneWay })).toEqual(["3-5", "0-2", "0>1"]);
});

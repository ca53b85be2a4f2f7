/** What a newcomer does first on the testnet's page, in a real browser with real daemons. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Locator, Page } from "playwright-core";
import { expect, test } from "vitest";
import { chromiumProblem } from "../../../harness/chromium.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { patient, startTestnet } from "../../support/testnet.ts";
import {
  circlesOf,
  drawn,
  expectHeadline,
  expectValues,
  openPage,
  rowsOf,
  soon,
} from "../testnet-page.ts";

/** Unlike `click`, this never scrolls, so it misses whatever is out of view or covered. */
async function clickInView(page: Page, target: Locator): Promise<void> {
  const { x, y, width, height } = (await target.boundingBox())!;
  await page.mouse.click(x + width / 2, y + height / 2);
}

test(
  "five nodes are split and healed with the mouse alone, and each fault has a headline",
  patient,
  async (context) => {
    context.skip(chromiumProblem !== undefined, chromiumProblem);
    const testnet = await startTestnet(5);
    const page = await openPage(testnet);
    const button = (name: string): Locator => page.getByRole("button", { name, exact: true });
    const toggle = (index: number) => clickInView(page, button(`node-${index}`).locator(".halo"));
    await expectHeadline(page, "All 5 nodes are running; their data is equal.");
    await page.getByText("Click nodes to select them.").waitFor();
    for (const index of [0, 1, 2, 3, 4]) await toggle(index);
    await clickInView(page, button("partition"));
    await page.getByText("select only the nodes of one side").waitFor();
    for (const index of [0, 1, 2]) await toggle(index);
    await clickInView(page, button("partition"));
    await expectHeadline(
      page,
      "All 5 nodes are running, partitioned into 2 groups; their data is equal.",
    );
    expect(testnet.record.partition).toEqual([
      [0, 1, 2],
      [3, 4],
    ]);
    expect((await circlesOf(page)).map((circle) => circle.toSorted((a, b) => a - b))).toEqual(
      testnet.record.partition,
    );
    await clickInView(page, button("Write"));
    await expectValues(page, "greeting", ["empty", "empty", "empty", "not set", "not set"]);
    await page
      .getByText('"greeting" in default: nodes 0-2 have "", nodes 3-4 have nothing')
      .waitFor();
    await clickInView(page, button("heal"));
    await expectHeadline(page, "All 5 nodes are running; their data is equal.");
    await page.getByText("reached 5 of 5 nodes").waitFor();

    await testnet.json("partition", "0>1-4");
    await page.locator(".warn").getByText("but node 0 cannot send to nodes 1-4").waitFor();
    expect((await drawn(page, "link")).filter((link) => link.startsWith("0"))).toEqual(
      [1, 2, 3, 4].map((to) => `0>${to} one-way`),
    );
    await testnet.json("partition", "0-1", "1-2", "2-3", "3-4", "4,0");
    await page.getByText("but 5 pairs cannot reach each other").waitFor();
    expect((await drawn(page, "link")).filter((link) => link.endsWith("cut"))).toHaveLength(5);
  },
);

test(
  "the page follows a write of any type, and keeps its path through faults",
  patient,
  async (context) => {
    context.skip(chromiumProblem !== undefined, chromiumProblem);
    const testnet = await startTestnet(3);
    const page = await openPage(testnet);
    const write = async (...words: string[]): Promise<void> =>
      expect(await testnet.run("exec", "0", "--", ...words)).toMatchObject({ code: 0 });
    const expectEverywhere = async (key: string, value: RegExp): Promise<void> => {
      await expect
        .poll(() => page.getByRole("textbox", { name: "Key" }).inputValue(), soon)
        .toBe(key);
      await expect.poll(() => page.locator(".node .value").getByText(value).count(), soon).toBe(3);
      await page.getByText("reached 3 of 3 nodes").waitFor();
    };
    await write("kv", "put", "-n", "shop", "greeting", "hello");
    await page.getByRole("textbox", { name: "Key in the default namespace" }).waitFor();
    await page.getByText("No node has this key in the default namespace.").waitFor();
    const file = join(temporaryFolder(), "notes.md");
    writeFileSync(file, "draft");
    for (const [key, value, ...words] of [
      ["visits", /^7$/, "counter", "add", "visits", "7"],
      ["owner", /ann/, "kv", "put", "--multi", "owner", "ann"],
      ["task", /title.*paint/, "record", "set", "task", "title=paint"],
      ["水果", /苹果/, "set", "add", "水果", "苹果"],
      ["diary", /rain/, "log", "append", "diary", "rain"],
      ["notes", /draft/, "doc", "edit", "notes", file],
      ["visits", /^deleted$/, "counter", "del", "visits"],
      ["long", /^x{50}$/, "kv", "put", "long", "x".repeat(50)],
    ] as const) {
      await write(...words);
      await expectEverywhere(key, value);
    }
    for (const width of [360, 1280]) {
      await page.setViewportSize({ width, height: 800 });
      for (const box of [page.locator("html"), page.getByRole("region", { name: "Write" })])
        await expect
          .poll(() => box.evaluate((each) => each.scrollWidth - each.clientWidth))
          .toBe(0);
    }

    await page.getByRole("button", { name: "long", exact: true }).click();
    await write("kv", "put", "other", "1");
    await page.getByRole("button", { name: "other", exact: true }).waitFor();
    await page.reload();
    await expectEverywhere("long", /^x{50}$/);
    const rows = await rowsOf(page, "path");
    await testnet.json("kill", "2");
    await testnet.json("pause", "0");
    await expect.poll(() => page.locator(".node .value").count(), soon).toBe(1);
    expect(await rowsOf(page, "path")).toEqual(rows);
    await testnet.json("resume", "0");
    await testnet.json("start", "2");
    await expectEverywhere("long", /^x{50}$/);
    expect(await rowsOf(page, "path")).toEqual(rows);

    await testnet.json("down");
    await page.getByText("open the address that it prints").waitFor();
    expect(await page.getByText("reconnects").count()).toBe(0);
  },
);

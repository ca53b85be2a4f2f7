/** Opens the testnet's page in a real browser, and reads what it shows. */
import { once } from "node:events";
import { createInterface } from "node:readline";
import { chromium, type Page } from "playwright-core";
import { expect, onTestFinished } from "vitest";
import { executablePath } from "../../harness/chromium.ts";
import type { Testnet } from "../support/testnet.ts";

export const soon = { timeout: 60_000, interval: 250 };

export async function openPage(testnet: Testnet): Promise<Page> {
  const browser = await chromium.launch({
    executablePath: executablePath!,
    args: ["--no-sandbox"],
  });
  onTestFinished(() => browser.close());
  const command = testnet.spawn("ui");
  const [url] = (await once(createInterface(command.stdout), "line")) as [string];
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  await page.goto(url);
  return page;
}

/** The links or arrows on the map, such as `0-1 mesh` and `0>1 gossip`. */
export async function drawn(page: Page, what: "link" | "arrow"): Promise<string[]> {
  const shapes = await page
    .locator(`.map [data-${what}]`)
    .evaluateAll((all, name) => all.map((each) => String(each.getAttribute(name))), `data-${what}`);
  return shapes.toSorted();
}

export async function rowsOf(page: Page, table: string): Promise<string[]> {
  const rows = await page.locator(`table.${table} tbody tr`).allInnerTexts();
  return rows.map((row) => row.trim().replaceAll(/\s+/g, " "));
}

/** The indexes of the nodes in the order of their peer ids. */
export function ringOf(testnet: Testnet): number[] {
  const { nodes } = testnet.record;
  return nodes.toSorted((a, b) => (a.peerId! < b.peerId! ? -1 : 1)).map(({ index }) => index);
}

/** The indexes of the nodes of each circle on the map, clockwise from the top, by where they are on the screen. */
export async function circlesOf(page: Page): Promise<number[][]> {
  const boxesOf = (selector: string) =>
    page.locator(selector).evaluateAll((all) =>
      all.map((each) => {
        const { x, y, width, height } = each.getBoundingClientRect();
        const index = Number(each.nextElementSibling?.textContent);
        return { x: x + width / 2, y: y + height / 2, width, height, index };
      }),
    );
  const discs = await boxesOf(".seat > .disc");
  const sides = await boxesOf(".side rect");
  return (sides.length > 0 ? sides : await boxesOf(".map > svg")).map(({ x, y, width, height }) => {
    // The first node is straight above the middle, so the angle starts just before it.
    const angle = (disc: { x: number; y: number }): number =>
      (Math.atan2(disc.x - x, y - disc.y) + 0.1 + 2 * Math.PI) % (2 * Math.PI);
    return discs
      .filter((disc) => Math.abs(disc.x - x) < width / 2 && Math.abs(disc.y - y) < height / 2)
      .toSorted((a, b) => angle(a) - angle(b))
      .map(({ index }) => index);
  });
}

export async function expectHeadline(page: Page, text: string): Promise<void> {
  await expect.poll(() => page.locator("h1").textContent(), soon).toBe(text);
}

/** Waits for the key, and for each node's value with its colour, such as `hello in purple`. */
export async function expectValues(
  page: Page,
  key: string,
  values: readonly string[],
): Promise<void> {
  const read = async (): Promise<string[]> => [
    await page.getByRole("textbox", { name: "Key" }).inputValue(),
    ...(await page
      .locator(".node .value")
      .evaluateAll((all) =>
        all.map(
          ({ textContent, className }) =>
            `${textContent}${className.replace(/^value/, "").replace("colour-", "in ")}`,
        ),
      )),
  ];
  await expect.poll(read, soon).toEqual([key, ...values]);
}

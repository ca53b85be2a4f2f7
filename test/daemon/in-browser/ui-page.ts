/** Drives the page of `coterie ui` by keyboard. */
import type { Locator, Page } from "playwright-core";
import { onTestFinished } from "vitest";
import type { Setup } from "./setup.ts";

/** A page of a member, by default `one`, in a new browser, its address with the token, and everything that the browser complained about. */
export async function signIn(
  setup: Pick<Setup, "browser">,
  view = "",
  { client } = (setup as Setup).one.daemon,
) {
  const context = await setup.browser.newContext();
  onTestFinished(() => context.close());
  const page = await context.newPage();
  const complaints: string[] = [];
  page.on("pageerror", (error) => complaints.push(error.message));
  page.on("console", (line) => {
    if (line.type() === "error") complaints.push(line.text());
  });
  const { url } = await client.request("POST /v1/ui");
  await page.goto(url);
  await page.getByRole("navigation").waitFor();
  if (view !== "") await page.goto(`${page.url()}#/${view}`);
  return { page, url, complaints };
}

export function press(within: Page | Locator, name: string): Promise<void> {
  return within.getByRole("button", { name, exact: true }).press("Enter");
}

/** Fills in the open dialog by the labels of its fields, and presses a button of it. */
export async function submit(
  page: Page,
  button: string,
  fields: Record<string, string> = {},
): Promise<void> {
  const dialog = page.getByRole("dialog");
  for (const [name, value] of Object.entries(fields)) {
    const field = dialog.getByRole("textbox", { name }).or(dialog.getByRole("combobox", { name }));
    const isChoice = await field.evaluate(({ tagName }) => tagName === "SELECT");
    await (isChoice ? field.selectOption({ label: value }) : field.fill(value));
  }
  await press(dialog, button);
}

export function told(page: Page, text: string): Promise<void> {
  return page.getByRole("status").getByText(text).waitFor();
}

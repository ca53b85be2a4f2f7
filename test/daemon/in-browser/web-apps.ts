/** The guide to web applications as its readers follow it, on two daemons that lose each other for a while. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { coterie } from "../../../harness/coterie-command.ts";
import { root, until } from "../../../harness/daemon-process.ts";
import { addApplication, cut, editorProgram, laterCommands, type Setup } from "./setup.ts";

export function testWebApps(setup: () => Setup): void {
  /** Opens an application as the user of a member's machine. */
  async function open(path: string, name: "one" | "other"): Promise<Page> {
    const page = await (await setup().browser.newContext()).newPage();
    await page.goto(`${setup().origin}/${name}/${path}#${setup()[name].token}`);
    return page;
  }

  test("board.html shows notes of both machines", async () => {
    setup().files.set("board.html", readFileSync(join(root, "examples/board.html"), "utf8"));
    for (const name of ["browser.js", "shared.js"]) {
      const path = `dist/web/${name}`;
      setup().files.set(`node_modules/coterie/${path}`, readFileSync(join(root, path), "utf8"));
    }
    const [here, there] = [await open("board.html", "one"), await open("board.html", "other")];
    await here.getByLabel("New note").fill("Buy <b>paint</b>");
    await here.getByRole("button", { name: "Add" }).click();
    await there.getByLabel("Buy <b>paint</b>").check();
    await until("it is done here too", () => here.getByLabel("Buy <b>paint</b>").isChecked());
  });

  test("two editors get each other's text once their machines meet again", async () => {
    await addApplication(setup(), "editor", `${editorProgram}\nglobalThis.text = text;\n`);
    const pages = [await open("editor.html", "one"), await open("editor.html", "other")];
    const type = (page: Page | undefined, at: number, words: string): Promise<unknown> =>
      page!.evaluate(`text.insert(${at}, ${JSON.stringify(words)})`);
    const shows = async (words: string): Promise<boolean> => {
      const texts = await Promise.all(
        pages.map((page) => page.evaluate("String(globalThis.text)")),
      );
      return texts.every((text) => text === words);
    };
    await until("both are open", () => shows(""));
    await type(pages[0], 0, "Minutes\n");
    await until("both have the title", () => shows("Minutes\n"));
    await cut(setup(), true);
    await type(pages[0], 0, "# ");
    await type(pages[1], 8, "- Everybody came\n");
    expect(await shows("# Minutes\n- Everybody came\n")).toBe(false);
    await cut(setup(), false);
    await until("both have all", () => shows("# Minutes\n- Everybody came\n"), 30_000);
  });

  test("the other commands of the guide work", async () => {
    expect(laterCommands).toHaveLength(2);
    for (const command of laterCommands) {
      const { code, err } = await coterie(command.split(" ").slice(1), {
        dataDir: join(setup().folder, "one"),
      });
      expect({ command, code }, err).toEqual({ command, code: 0 });
    }
  });
}

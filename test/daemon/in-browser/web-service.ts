/** A web application of one machine, used on another that does not run it. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { until } from "../../../harness/daemon-process.ts";
import { startNotesApp } from "./notes-app.ts";
import type { Setup } from "./setup.ts";

/** Where to keep what was seen. */
const screenshots = process.env["SCREENSHOTS"];

export function testWebService(setup: () => Setup): void {
  test("a page works like at home, live parts included, and other sites cannot use it", async () => {
    const { browser, one, other: member } = setup();
    const [host, guest] = [one.daemon, member.daemon];
    const app = await startNotesApp("Team notes");
    onTestFinished(() => app.stop());
    const allow = ["other"];
    await host.client.request("PUT /v1/services/{name}/exposure", {
      name: "notes",
      json: { tcp: app.address, http: true, allow },
    });
    await until("the guest knows of it", async () => {
      return (await guest.client.request("GET /v1/services")).services.some(
        ({ healthy }) => healthy === 1,
      );
    });
    const { url } = await guest.client.request("GET /v1/services/{name}", { name: "notes" });
    expect((await guest.client.request("GET /v1/status")).services.gateway).not.toBeNull();

    const [page, other] = [await browser.newPage(), await browser.newPage()];
    for (const each of [page, other]) {
      await each.goto(url!);
      await each.locator("#state", { hasText: "live" }).waitFor();
    }
    await page.locator("input").fill("Water <the> plants");
    await page.getByText("Add").click();
    await page.locator("li", { hasText: "Water <the> plants" }).waitFor();
    // by its WebSocket: nobody loaded that page again
    await other.locator("li", { hasText: "Water <the> plants" }).waitFor();
    expect(app.notes).toEqual(["Buy milk", "Water <the> plants"]);
    if (screenshots !== undefined) await other.screenshot({ path: join(screenshots, "notes.png") });

    const evil = await browser.newPage();
    const local = await startNotesApp("Another site");
    try {
      await evil.goto(`http://${local.address}/`);
      const form = `<form id="f" method="post" action="${url}"><input name="note" value="spam"></form>`;
      await evil.setContent(form);
      const [answer] = await Promise.all([
        evil.waitForResponse((response) => response.url() === url),
        evil.evaluate('document.getElementById("f").submit()'),
      ]);
      expect(answer.status()).toBe(403);
      await evil.getByText("requests from pages of other sites are not allowed").waitFor();
      if (screenshots !== undefined)
        await evil.screenshot({ path: join(screenshots, "refused.png") });
      await evil.goto(`http://${local.address}/`);
      const opened = await evil.evaluate(
        `new Promise((resolve) => {
        const socket = new WebSocket("${url!.replace("http", "ws")}live");
        socket.onopen = () => resolve(true);
        socket.onerror = () => resolve(false);
      })`,
      );
      expect(opened).toBe(false);
    } finally {
      local.stop();
    }
    expect(app.notes).not.toContain("spam");
  });
}

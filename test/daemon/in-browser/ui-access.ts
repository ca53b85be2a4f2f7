/** Who can use the page of `coterie ui` in a browser. */
import { once } from "node:events";
import { rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { writeRedirect } from "../../../src/features/status/ui/redirect-file.ts";
import { executablePath } from "../../../harness/chromium.ts";
import { launchOne, type Setup } from "./setup.ts";
import { press, signIn, submit } from "./ui-page.ts";

const signedOut = "This browser is not signed in.";

export function testAccessToPage(setup: () => Setup): void {
  test("a browser without a session is told what to run, also after signing out", async () => {
    const { url } = await signIn(setup());
    const stranger = await setup().browser.newPage();
    onTestFinished(() => stranger.close());
    await stranger.goto(url);
    await stranger.getByText(signedOut).waitFor();
    expect(await stranger.getByText("coterie ui").count()).toBe(1);

    await stranger.goto((await setup().one.daemon.client.request("POST /v1/ui")).url);
    await press(stranger, "Sign out");
    await submit(stranger, "Sign out");
    await stranger.getByText(signedOut).waitFor();
  });

  test("a site on another port learns no secret and changes nothing", async () => {
    const { page } = await signIn(setup());
    const address = new URL(page.url());
    const secrets: unknown[] = [];
    const site = createServer(({ headers }, response) => {
      secrets.push(headers.cookie ?? headers.authorization);
      response.writeHead(200, { "content-type": "text/html" }).end("<p>another site");
    }).listen(0, "127.0.0.1");
    onTestFinished(() => site.close().closeAllConnections());
    await once(site, "listening");
    await page.goto(`http://127.0.0.1:${(site.address() as AddressInfo).port}${address.pathname}`);
    expect(new Set(secrets)).toEqual(new Set([undefined]));
    expect(await page.evaluate("localStorage.length")).toBe(0);

    const invitations = () => setup().one.daemon.client.request("GET /v1/invitations");
    const before = await invitations();
    const options = { method: "POST", mode: "no-cors", credentials: "include" };
    await page.evaluate(
      `fetch("${address.href}v1/invite", ${JSON.stringify(options)}).catch(String)`,
    );
    expect(await invitations()).toEqual(before);
  });

  test("a bookmark of a view works after the browser and the daemon have restarted", async () => {
    const { one, folder } = setup();
    const launch = async () => {
      const options = { executablePath: executablePath!, args: ["--no-sandbox"] };
      const context = await chromium.launchPersistentContext(join(folder, "profile"), options);
      onTestFinished(() => context.close());
      return context.newPage();
    };
    const first = await launch();
    // as the command opens it on macOS and Windows
    const redirect = await writeRedirect((await one.daemon.client.request("POST /v1/ui")).url);
    onTestFinished(() => rmSync(new URL(".", redirect), { recursive: true }));
    await first.goto(redirect);
    await first.getByRole("link", { name: "Members" }).press("Enter");
    await first.waitForURL(/#\/members$/);
    const bookmark = first.url();
    await first.context().close();

    await one.daemon.kill();
    one.daemon = await launchOne(join(folder, "one"));
    const second = await launch();
    await second.goto(bookmark);
    await second.getByRole("button", { name: "Tag other" }).waitFor();
  });
}

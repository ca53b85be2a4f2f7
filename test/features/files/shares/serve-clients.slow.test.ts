/** Real clients read shares from a member that holds none of them. */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { chromium } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { chromiumProblem, executablePath } from "../../../../harness/chromium.ts";
import { coterieJson } from "../../../../harness/coterie-command.ts";
import { needsProgram } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { httpProgram } from "../../programs/services/fixture.ts";
import { folderWith, holderAndCache } from "./served-share.ts";

const run = promisify(execFile);

test("curl resumes a download, and rclone copies a folder", async ({ skip }) => {
  for (const program of ["curl", "rclone"]) needsProgram({ skip }, program);
  const { serve, fetchedBytes } = await holderAndCache();
  const [big, copy] = [randomBytes(9_000_000), temporaryFolder()];
  const folder = folderWith({ big, "a b/é: 50%.txt": "text", "a b/c/empty": "" });
  const url = await serve("data", folder);
  writeFileSync(join(copy, "part"), big.subarray(0, 7_000_000));
  await run("curl", ["--fail", "--noproxy", "*", "-C", "-", "-o", join(copy, "part"), `${url}big`]);
  expect(readFileSync(join(copy, "part")).equals(big)).toBe(true);
  expect(await fetchedBytes()).toBeLessThan(3_000_000);
  // as the guide advises where names under localhost do not resolve
  const env = { PATH: process.env["PATH"], HOME: temporaryFolder() };
  const { port } = new URL(url);
  await run(
    "rclone",
    ["sync", "--http-url", `http://127.0.0.1:${port}/share/data/`, ":http:", copy],
    { env },
  );
  await run("diff", ["-r", folder, copy]);
});

test("one file of a large directory needs few of its blocks", async ({ skip }) => {
  needsProgram({ skip }, "curl");
  const { serve, fetchedBytes } = await holderAndCache();
  const names = Array.from({ length: 1_500 }, (_, index) => `${index}`.padEnd(200, "x"));
  const url = await serve(
    "many",
    folderWith(Object.fromEntries(names.map((name) => [name, name]))),
  );
  const curl = async (path = "") =>
    (await run("curl", ["--fail", "--noproxy", "*", url + path])).stdout;
  expect(await curl(names[7])).toBe(names[7]);
  expect(await fetchedBytes()).toBeLessThan(30_000);
  expect((await curl()).match(/<li>/g)).toHaveLength(names.length);
});

test("Chromium shows a site and seeks in its video, but the page reaches no service", async ({
  skip,
}) => {
  const reason = chromiumProblem;
  skip(reason !== undefined, reason);
  needsProgram({ skip }, "ffmpeg");
  const { cache, serve, fetchedBytes } = await holderAndCache();
  const folder = folderWith({
    "index.html":
      '<script type="module" src="js/app.js"></script><video preload="metadata" src="film.mp4"></video>',
    "js/app.js": 'document.title = "loaded";',
  });
  const film =
    "-f lavfi -i color=s=320x240:d=90,noise=alls=100:allf=t -preset ultrafast -g 25 -pix_fmt yuv420p";
  await run("ffmpeg", [...film.split(" "), join(folder, "film.mp4")]);
  const url = await serve("site", folder);
  const browser = await chromium.launch({
    executablePath: executablePath!,
    args: ["--no-sandbox"],
  });
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  await page.goto(url);
  expect(await page.title()).toBe("loaded");
  await page.waitForFunction("document.querySelector('video').readyState > 0");
  const seek =
    "const video = document.querySelector('video'); video.onseeked = () => done(video.currentTime); video.currentTime = 85;";
  expect(await page.evaluate(`new Promise((done) => { ${seek} })`)).toBe(85);
  expect(await fetchedBytes()).toBeLessThan(readFileSync(join(folder, "film.mp4")).length);

  const open = await httpProgram((_request, response) =>
    response.setHeader("access-control-allow-origin", "*").end(),
  );
  await coterieJson(
    ["service", "expose", "notes", "--tcp", open.address, "--http", "--allow", "all"],
    cache.info,
  );
  const service = url.replace("site.share", "notes");
  for (const attempt of [
    `fetch("${service}")`,
    `fetch("http://${open.address}/")`,
    'navigator.serviceWorker.register("js/app.js")',
  ])
    await expect(page.evaluate(attempt)).rejects.toThrow(/Failed to fetch|403/);
  expect(open.seen.connections).toBe(0);
  expect((await page.goto(service))?.status()).toBe(200);
  await page.goto(`${url.replace("site.share.", "")}share/site/`);
  expect([await page.locator("video").count(), await page.title()]).toEqual([1, ""]);
});

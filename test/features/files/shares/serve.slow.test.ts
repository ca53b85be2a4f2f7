import { randomBytes } from "node:crypto";
import { globSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { coterie, coterieJson } from "../../../../harness/coterie-command.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { fetchBy } from "../../programs/services/fixture.ts";
import { folderWith, holderAndCache } from "./served-share.ts";
import { slowTest } from "../../../../harness/suite.ts";

const MiB = 2 ** 20;

function get(url: string, headers: Record<string, string> = {}, method = "GET") {
  const [, host = "", port, path = ""] = /^http:\/\/(.*)\.localhost:(\d+)(.*)/.exec(url)!;
  return fetchBy(`127.0.0.1:${port}`, host, { path, headers, method });
}

test("a served folder has paths, listings, validators and ranges, and follows updates", async () => {
  needsUnix("special files");
  const { cache, holder, serve } = await holderAndCache();
  const odd = `<img src=x> "é" 100% #?.txt`;
  const folder = folderWith({ "docs/index.html": "<p>hi", [odd]: "0123456789", empty: "" });
  writeFileSync(join(folder, "old.html"), "<meta charset=latin1>é", "latin1");
  symlinkSync("docs", join(folder, "latest"));
  const url = await serve("My Site", folder);
  const file = url + encodeURIComponent(odd);
  expect((await get(url)).body).toContain(`href="${encodeURIComponent(odd)}">&lt;img`);
  expect(await get(`${url}docs?a`)).toMatchObject({
    status: 302,
    headers: { location: "./docs/?a" },
  });
  expect(await get(`${url}latest/`)).toMatchObject({
    body: "<p>hi",
    headers: { "content-type": "text/html; charset=utf-8" },
  });
  expect((await get(`${url}old.html`)).headers["content-type"]).toBe("text/html");
  const byPath = `${url}share/site?x=1`;
  expect((await get(byPath, { host: "localhost:1" })).headers["location"]).toBe("site/?x=1");
  expect((await get(byPath, { host: "localhost.example:1" })).status).toBe(400);
  const head = await get(file, {}, "HEAD");
  expect(head.headers).toMatchObject({
    "content-length": "10",
    "last-modified": expect.stringMatching(/GMT$/),
    etag: expect.stringMatching(/^"bafk/),
  });
  const etag = String(head.headers["etag"]);
  for (const [headers, status, body] of [
    [{ "if-none-match": `"x", W/${etag}` }, 304, ""],
    [{ range: "bytes=2-4", "if-range": etag }, 206, "234"],
    [{ range: "bytes=2-4", "if-range": '"old"' }, 200, "0123456789"],
    [{ range: "bytes=2-4", "if-match": `"old", ${etag}` }, 206, "234"],
    [{ range: "bytes=2-4", "if-match": `"old", W/${etag}` }, 412, ""],
    [{ "if-unmodified-since": "Wed, 01 Jan 2020 00:00:00 GMT" }, 412, ""],
    [{ "if-unmodified-since": String(head.headers["last-modified"]) }, 200, "0123456789"],
    [{ range: "bytes=-2" }, 206, "89"],
    [{ range: "bytes=-99" }, 206, "0123456789"],
    [{ range: "bytes=0-0,5-5" }, 200, "0123456789"],
    [{ range: "bytes=10-" }, 416, ""],
  ] as const)
    expect(await get(file, headers), JSON.stringify(headers)).toMatchObject({ status, body });
  for (const [path, status] of Object.entries({
    empty: 200,
    nope: 404,
    "../empty": 404,
    "empty/x": 404,
    "%zz": 400,
  }))
    expect(await get(url + path), path).toMatchObject({ status });
  expect(await get(file, {}, "PUT")).toMatchObject({ status: 405 });

  expect(await serve("My Site", folderWith({ [odd]: "new" }))).toBe(url);
  expect(await get(file, { "if-none-match": etag })).toMatchObject({ body: "new" });
  await coterieJson(["share", "serve", "My Site", "--remove"], cache.info);
  expect(await get(file)).toMatchObject({ status: 404 });
  expect((await coterie(["share", "serve", "My Site"], holder.info)).err).toContain(
    "services.gateway",
  );
});

slowTest(
  "only what is read is fetched; it stays readable, and a missing block is an error",
  async () => {
    const { holder, cache, serve, fetchedBytes } = await holderAndCache();
    const text = randomBytes(4 * MiB).toString("hex");
    const url = await serve("big.txt", join(folderWith({ text }), "text"));
    const readEnds = async () => [
      (await get(url, { range: "bytes=0-9" })).body,
      (await get(url, { range: "bytes=-9" })).body,
    ];
    await readEnds();
    expect(await fetchedBytes()).toBeLessThan(2.1 * MiB);
    const [pack] = globSync("blocks/*", { cwd: cache.info.dataDir })
      .map((name) => join(cache.info.dataDir, name))
      .filter((path) => readFileSync(path).includes(text.slice(0, 10)));
    writeFileSync(
      pack!,
      readFileSync(pack!, "latin1").replace(text.slice(0, 10), "x".repeat(10)),
      "latin1",
    );
    expect((await readEnds())[0], "a damaged block is fetched again").toBe(text.slice(0, 10));
    await holder.kill();
    await coterieJson(["share", "gc"], cache.info);
    expect(await readEnds()).toEqual([text.slice(0, 10), text.slice(-9)]);
    const [middle, whole, cat] = await Promise.all([
      get(url, { range: `bytes=${3 * MiB}-` }),
      get(url).catch(String),
      coterie(["share", "cat", "big.txt"], cache.info),
    ]);
    expect([middle.status, whole, cat.code === 0]).toEqual([502, "Error: aborted", false]);
    expect(cat.err).toContain("the file is incomplete");
  },
);

slowTest("a file larger than the quota streams through the cache", async () => {
  const { cache, serve, fetchedBytes } = await holderAndCache("16MiB");
  const bytes = randomBytes(40 * MiB);
  await serve("big", join(folderWith({ bytes }), "bytes"));
  const { stdout, err } = await coterie(["share", "cat", "big"], cache.info);
  expect(stdout.equals(bytes), err).toBe(true);
  expect(await fetchedBytes()).toBeLessThan(42 * MiB);
  expect((await cache.client.request("GET /v1/blocks")).liveBytes).toBeLessThanOrEqual(16 * MiB);
});

/** The example plugin in a real daemon. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import type { UntypedClient } from "../src/api/client/request.ts";
import { coterie } from "../harness/coterie-command.ts";
import { daemonOfTest } from "./support/daemon-of-test.ts";
import { root } from "../harness/daemon-process.ts";
import { slowTest } from "../harness/suite.ts";
import { temporaryFolder } from "./support/temporary-folder.ts";

test("a plugin adds a route, a command and a section of the status", async () => {
  const dataDir = join(temporaryFolder(), "node");
  const plugin = join(root, "examples/load-average.js");
  expect(await coterie(["config", "set", "plugins", plugin], { dataDir })).toMatchObject({
    code: 0,
  });
  const daemon = await daemonOfTest({ dataDir, words: ["--name", "falcon"] });
  const { out, err } = await coterie(["load"], { dataDir });
  expect({ out, err }).toEqual({
    out: expect.stringMatching(/^falcon\t\d+(?:\.\d+)?\n$/),
    err: "",
  });
  const help = await coterie(["help", "load"], { dataDir });
  expect(help.out).toContain("Show the load averages of all members.");
  expect((await coterie(["help"], { dataDir })).out).toMatch(/Plugins:\n +load /);
  const status: object = await daemon.client.request("GET /v1/status");
  expect(status).toMatchObject({ load: { members: 1 } });
  expect((await coterie(["laod"], { dataDir })).err).toContain('did you mean "load"');
});

test("a plugin that cannot be loaded keeps the daemon from starting, and says which it is", async () => {
  const dataDir = join(temporaryFolder(), "node");
  const env = { COTERIE_PLUGINS: "./missing.js" };
  const { code, err } = await coterie(["up"], { dataDir, env });
  expect(code).toBe(2);
  expect(err).toMatch(
    /cannot load the plugin \.\/missing\.js: .*remove it from the setting plugins/,
  );
});

slowTest("a plugin keeps the methods of its class, and the codes of its own errors", async () => {
  const dataDir = join(temporaryFolder(), "node");
  const plugin = `${dataDir}-plugin.mjs`;
  writeFileSync(
    plugin,
    `import { defineRoute, Type } from ${JSON.stringify(pathToFileURL(join(root, "dist/plugin.js")))};
    const error = Object.assign(new Error("taken"), { name: "CoterieError", code: "CONFLICT" });
    class Running {
      #answer = 42;
      routes = [defineRoute("GET /v1/own/{ns}", { summary: "Own", response: { as: "json", schema: Type.Any() }, handle: () => Promise.reject(error) })];
      status() { return { answer: this.#answer }; }
    }
    export const feature = { name: "own", start: () => new Running() };`,
  );
  await coterie(["config", "set", "plugins", plugin], { dataDir });
  const daemon = await daemonOfTest({ dataDir });
  expect(await daemon.client.request("GET /v1/status")).toMatchObject({ own: { answer: 42 } });
  const own = (daemon.client as UntypedClient).request("GET /v1/own/a");
  await expect(own).rejects.toMatchObject({ code: "CONFLICT" });
});

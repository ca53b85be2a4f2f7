import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { cachedDataVersionTag } from "node:v8";
import { expect, test } from "vitest";
import { openNode } from "../../../src/index.ts";
import { root } from "../../../harness/daemon-process.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

test("the daemon changes V8's flags without a complaint, and caches code under the defaults", () => {
  const urlOf = (file: string) =>
    JSON.stringify(pathToFileURL(join(root, "src/host/process", file)));
  const program = `
    import { cachedDataVersionTag } from "node:v8";
    import { collectBuffersEarly } from ${urlOf("heap.ts")};
    import { withDefaultFlags } from ${urlOf("v8-flags.ts")};
    const usual = cachedDataVersionTag();
    const isChanged = () => cachedDataVersionTag() !== usual;
    collectBuffersEarly();
    console.log(isChanged(), withDefaultFlags(isChanged), isChanged());`;
  const words = ["--input-type=module", "-e", program];
  const { stdout, stderr } = spawnSync(process.execPath, words, { encoding: "utf8" });
  expect(stdout.trim() + stderr).toBe("true false true");
});

test("a node inside another program leaves V8's flags alone", async () => {
  const before = cachedDataVersionTag();
  const settings = { "network.listen": ["/ip4/127.0.0.1/tcp/0"], "network.mdns": false };
  const node = await openNode({ dataDir: join(temporaryFolder(), "node"), settings });
  const during = cachedDataVersionTag();
  await node.stop();
  expect(during).toBe(before);
});

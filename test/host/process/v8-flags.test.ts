import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { cachedDataVersionTag } from "node:v8";
import { expect, test } from "vitest";
import { openNode } from "../../../src/index.ts";
import { root } from "../../support/daemon-process.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

/** Tunes a new process, and tells from V8's hash of its flags when they differ from the defaults. */
function tune(version = "") {
  const module = JSON.stringify(pathToFileURL(join(root, "src/host/process/v8-flags.ts")));
  const program = `
    import { cachedDataVersionTag } from "node:v8";
    import { tuneForLightWork, withDefaultFlags } from ${module};
    const usual = cachedDataVersionTag();
    const isChanged = () => cachedDataVersionTag() !== usual;
    tuneForLightWork(${version});
    console.log(isChanged(), withDefaultFlags(isChanged), isChanged());`;
  const words = ["--input-type=module", "-e", program];
  const { stdout, stderr } = spawnSync(process.execPath, words, { encoding: "utf8" });
  return stdout.trim() + stderr;
}

test("the pinned Node is tuned without a complaint, and caches code under its default flags", () => {
  expect(tune()).toBe("true false true");
});

test("another version of V8 keeps its flags", () => {
  expect(tune('"12.4.254.21-node.33"')).toBe("false false false");
});

test("a node inside another program leaves V8's flags alone", async () => {
  const before = cachedDataVersionTag();
  const settings = { "network.listen": ["/ip4/127.0.0.1/tcp/0"], "network.mdns": false };
  const node = await openNode({ dataDir: join(temporaryFolder(), "node"), settings });
  const during = cachedDataVersionTag();
  await node.stop();
  expect(during).toBe(before);
});

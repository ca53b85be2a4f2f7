import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { coterieJson } from "../../../../harness/coterie-command.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { connected, joining } from "../../../../harness/daemon-pair.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

export function folderWith(files: Record<string, string | Uint8Array>): string {
  const folder = temporaryFolder();
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
  return folder;
}

/** A holder of shares, and a member with a gateway that holds none. */
export async function holderAndCache(quota = "4GiB") {
  const [holder, dataDir] = [await daemonOfTest({ dataDir: temporaryFolder() }), temporaryFolder()];
  writeFileSync(
    join(dataDir, "config.toml"),
    `[services]\ngateway = "127.0.0.1:0"\n[files]\nquota = "${quota}"\n`,
    { mode: 0o600 },
  );
  const cache = await daemonOfTest({ dataDir, words: await joining(holder) });
  await connected(holder, cache);
  const serve = async (name: string, path: string) => {
    const words = ["share", "add", path, "--name", name, "--copies", "1..1", "--replace"];
    const { root } = await coterieJson<{ root: string }>(words, {
      ...holder.info,
      endsWithinMs: 300_000,
    });
    await until("the share is known", async () =>
      (await cache.client.request("GET /v1/shares")).shares.some(
        (each) => each.root === root && each.copies > 0,
      ),
    );
    return (await coterieJson<{ url: string }>(["share", "serve", name], cache.info)).url;
  };
  const fetchedBytes = async () =>
    (await cache.client.request("GET /v1/status")).counters["files.bytes_in"] ?? 0;
  return { holder, cache, serve, fetchedBytes };
}

/** Requests for small files of a served directory, beside the same in a directory of 100. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { median } from "../../../src/core/percentile.ts";
import { launchDaemon } from "../../../harness/daemon-process.ts";
import { requireThat } from "../../support/measurement.ts";
import { coterie, times } from "../../support/runs.ts";
import type { Comparison, Measure } from "../../support/comparison.ts";
import { open } from "../../support/http.ts";

const requests = 500;

function among(files: number): Measure {
  return async (folder, stack) => {
    const site = join(folder, "site");
    const dataDir = join(folder, "node");
    mkdirSync(site);
    for (let file = 0; file < files; file++) writeFileSync(join(site, `${file}.txt`), `${file}`);
    await coterie("config", "set", "services.gateway", "24781", "--data-dir", dataDir);
    const { client, kill } = await launchDaemon({ dataDir });
    stack.defer(kill);
    await coterie("share", "add", site, "--copies", "1", "--data-dir", dataDir);
    const served = await client.request("PUT /v1/gateway/shares/{name}", { name: "site" });
    const { host, port } = new URL(served.url ?? "");
    const request = async (index: number, extension: string, status: number): Promise<void> => {
      const path = `/${(index * 37) % files}.${extension}`;
      const response = await open({ host: "127.0.0.1", port, headers: { host } }, `GET ${path}`);
      await text(response);
      requireThat(response.statusCode === status, `${path} has the status ${status}`);
    };
    return [
      median(await times(requests, (index) => request(index, "txt", 200))),
      median(await times(requests, (index) => request(index, "png", 404))),
    ];
  };
}

export const serveDirectory: Comparison = {
  name: "serve-directory",
  peer: "among 100:",
  rows: [
    { what: "Serving a file among 4,000", unit: "ms" },
    { what: "A missing file among 4,000", unit: "ms" },
  ],
  ours: among(4_000),
  theirs: among(100),
};

/** A cached share of 1 GiB over HTTP, read by curl. It also checks what reading the end of an uncached one costs. */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { median } from "../../../src/core/percentile.ts";
import { joining } from "../../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon, until } from "../../../harness/daemon-process.ts";
import { requireThat } from "../../support/measurement.ts";
import { rssMiBOf } from "../../support/process-usage.ts";
import { coterie, times } from "../../support/runs.ts";
import { type Comparison, startProgram } from "../../support/comparison.ts";

const MiB = 2 ** 20;
const port = 24_780;

function writeFile(folder: string): string {
  for (let part = 0; part < 64; part++) appendFileSync(join(folder, "file"), randomBytes(16 * MiB));
  return join(folder, "file");
}

const curl = (...words: string[]): Promise<unknown> =>
  promisify(execFile)("curl", [
    "--fail",
    "--silent",
    "--noproxy",
    "*",
    "--output",
    "/dev/null",
    ...words,
  ]);

async function measure(url: string, pid: number): Promise<number[]> {
  await curl(url, "--retry", "5", "--retry-connrefused");
  const before = rssMiBOf(pid);
  const ms = median(await times(5, () => curl(url)));
  return [(1_024 * MiB) / 1_000 / ms, before, rssMiBOf(pid)];
}

export const serve: Comparison = {
  name: "serve",
  peer: "nginx",
  needs: ["nginx", "nginx-light"],
  rows: [
    { what: "A cached file of 1 GiB over HTTP", unit: "MB/s" },
    { what: "RSS after one download", unit: "MiB" },
    { what: "RSS after six", unit: "MiB" },
  ],
  async ours(folder, stack) {
    const start = async (name: string, words: string[] = []): Promise<DaemonProcess> =>
      stack.adopt(await launchDaemon({ dataDir: join(folder, name), words }), ({ kill }) => kill());
    const holder = await start("holder");
    await coterie(
      "share",
      "add",
      writeFile(folder),
      "--copies",
      "1..1",
      "--data-dir",
      holder.info.dataDir,
    );
    await coterie(
      "config",
      "set",
      "services.gateway",
      `${port}`,
      "--data-dir",
      join(folder, "cache"),
    );
    const { client, pid } = await start("cache", await joining(holder));
    await until(
      "the share is known",
      async () => (await client.request("GET /v1/shares")).shares[0]?.copies === 1,
    );
    const url = (await client.request("PUT /v1/gateway/shares/{name}", { name: "file" })).url!;
    await curl(url, "--range", "-1024");
    const moved = (await client.request("GET /v1/status")).counters["files.bytes_in"]!;
    process.stderr.write(`the last KiB moved ${moved} bytes\n`);
    requireThat(moved < 4 * MiB, "the last KiB moves under 4 MiB");
    holder.signal("SIGSTOP");
    await curl(url, "--range", "-1024");
    holder.signal("SIGCONT");
    return measure(url, pid);
  },
  theirs(folder, stack) {
    writeFile(folder);
    const server = `server { listen 127.0.0.1:${port}; root "${folder}"; }`;
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
      .map((name) => `${name}_temp_path ${name};`)
      .join(" ");
    // root is the only user in the benchmark's namespace
    writeFileSync(
      join(folder, "nginx.conf"),
      `user root; daemon off; master_process off; pid pid; events {} http { sendfile on; access_log off; ${temporary} ${server} }`,
    );
    const { pid } = startProgram(stack, "nginx", [
      "-p",
      folder,
      "-c",
      "nginx.conf",
      "-e",
      "stderr",
    ]);
    return measure(`http://127.0.0.1:${port}/file`, pid!);
  },
};

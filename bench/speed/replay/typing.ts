/** One author: the history in pages of edits, each page on disk before the next, then a restart and the first reading. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { launchDaemon } from "../../../harness/daemon-process.ts";
import { type Report, storeBytes, timed, type Trace } from "./trace.ts";

export async function replayTyping(trace: Trace, page: number): Promise<Report> {
  const folder = mkdtempSync(join(tmpdir(), "coterie-replay-"));
  const dataDir = join(folder, "node");
  let daemon = await launchDaemon({ dataDir });
  try {
    const start = trace.startContent ?? "";
    if (start !== "")
      await daemon.client.request("POST /v1/doc/{ns}/{key}/edit", {
        ns: "default",
        key: "paper",
        json: { edits: [[0, 0, start]] },
      });
    const edits = trace.txns.flatMap(({ patches }) => patches);
    const before = await daemon.client.request("GET /v1/status");
    let loopDelayMaxMs = 0;
    const replay = await timed(async () => {
      for (let from = 0; from < edits.length; from += page) {
        await daemon.client.request("POST /v1/doc/{ns}/{key}/edit", {
          ns: "default",
          key: "paper",
          json: { edits: edits.slice(from, from + page) },
        });
        const { process: stats } = await daemon.client.request("GET /v1/status");
        loopDelayMaxMs = Math.max(loopDelayMaxMs, stats.loopDelayMaxMs);
      }
    });
    const warm = await timed(() =>
      daemon.client.request("GET /v1/doc/{ns}/{key}", { ns: "default", key: "paper" }),
    );
    const after = await daemon.client.request("GET /v1/status");
    await daemon.client.request("POST /v1/shutdown");
    await daemon.ended;
    daemon = await launchDaemon({ dataDir });
    const idle = await daemon.client.request("GET /v1/status");
    const opened = await timed(() =>
      daemon.client.request("GET /v1/doc/{ns}/{key}", { ns: "default", key: "paper" }),
    );
    const open = await daemon.client.request("GET /v1/status");
    const { entries } = opened.value;
    return {
      edits: edits.length,
      exact: opened.value.text === trace.endContent && warm.value.text === trace.endContent,
      replayMs: replay.ms,
      editsPerSecond: Math.round((edits.length / replay.ms) * 1_000),
      loopDelayMaxMs,
      readMs: warm.ms,
      cpuMs: after.process.cpuMs - before.process.cpuMs,
      rssBytes: after.process.rssBytes,
      entries,
      updateBytes:
        (await daemon.client.request("GET /v1/doc/{ns}", { ns: "default" })).items[0]?.bytes ?? 0,
      storeBytes: storeBytes(daemon),
      startMs: Math.round(daemon.readyMs),
      openMs: opened.ms,
      rssIdleBytes: idle.process.rssBytes,
      rssOpenBytes: open.process.rssBytes,
    };
  } finally {
    await daemon.kill();
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Measures a real daemon whose store holds a large network, and a second one that joins it. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "../../../../src/client/client.ts";
import { median } from "../../../../src/core/percentile.ts";
import { membershipLimits } from "../../../../src/membership/limits.ts";
import { launchDaemon } from "../../../../harness/daemon-process.ts";
import { times } from "../../../support/runs.ts";

export type DaemonCosts = {
  readonly startMs: number;
  readonly rssBytes: number;
  readonly statusMs: number;
  readonly membersMs: number;
  /** An invitation. Like a grant or a removal, it calls every listener of the roster. */
  readonly statementMs: number;
  /** Until a newcomer has all entries, or until `joinMsMax`. */
  readonly joinMs: number;
  /** Of the entries, by then. */
  readonly joinedShare: number;
};

const runs = 5;
const joinMsMax = 60_000;

/** `dataDir` is populated; the newcomer gets a directory in `folder`. */
export async function measureDaemon(dataDir: string, folder: string): Promise<DaemonCosts> {
  const founder = await launchDaemon({ dataDir });
  const { client, readyMs: startMs } = founder;
  try {
    // by then it has declared the absent members failed, and is idle
    await sleep(membershipLimits.unheardMs + 3_000);
    const { process: usage } = await client.request("GET /v1/status");
    const medianMs = async (work: () => Promise<unknown>): Promise<number> =>
      median(await times(runs, work));
    const statusMs = await medianMs(() => client.request("GET /v1/status"));
    return {
      startMs,
      rssBytes: usage.rssBytes,
      statusMs,
      membersMs: await medianMs(() => client.request("GET /v1/members")),
      statementMs: await medianMs(() => client.request("POST /v1/invite")),
      ...(await measureJoin(client, join(folder, "newcomer"))),
    };
  } finally {
    await founder.kill();
  }
}

async function measureJoin(
  founder: Client,
  dataDir: string,
): Promise<Pick<DaemonCosts, "joinMs" | "joinedShare">> {
  const entriesOf = async (client: Client): Promise<number> =>
    (await client.request("GET /v1/status")).state.entries;
  const { ticket } = await founder.request("POST /v1/invite");
  const all = await entriesOf(founder);
  const newcomer = await launchDaemon({ dataDir, words: ["--join", ticket] });
  try {
    const startedMs = performance.now();
    for (;;) {
      const joinedShare = Math.min(1, (await entriesOf(newcomer.client)) / all);
      const joinMs = performance.now() - startedMs;
      if (joinedShare === 1 || joinMs > joinMsMax) return { joinMs, joinedShare };
      // a status request visits every member, so they are frequent only at the start and the end
      await sleep(Math.max(50, (joinMs * (1 - joinedShare)) / 3));
    }
  } finally {
    await newcomer.kill();
  }
}

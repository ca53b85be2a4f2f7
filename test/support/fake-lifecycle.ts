/** Stand-ins for `src/daemon/daemon.ts` and `src/daemon/setup.ts`; they write down what they were asked. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "../../src/client/client.ts";
import { CoterieError } from "../../src/core/errors.ts";
import type { Log } from "../../src/core/ports.ts";
import type * as daemon from "../../src/daemon/daemon.ts";
import { NodeClient } from "../../src/client/node-client.ts";
import type * as setup from "../../src/daemon/setup.ts";
import type * as startChecks from "../../src/daemon/start-checks.ts";
import { recordProgress, reportProgress } from "../../src/host/data-dir/start-progress.ts";
import { startFake } from "./cli-process.ts";
import { networkId, peerA } from "./canned-answers.ts";

const lifetimeMs = 20_000;
const network = { id: networkId, name: "home" };

const quiet: Log = {
  error: () => undefined,
  warn: () => undefined,
  info: () => undefined,
  debug: () => undefined,
  trace: () => undefined,
  child: () => quiet,
};

/** `COTERIE_FAKE` says how it goes: `refuse`, `crash`, `hang`, `slow` (reports a long step), `stay` (is deaf to its end), else well. */
export const openNode: typeof daemon.openNode = async (options) => {
  const { log, onShutdown = () => undefined, ...asked } = options;
  const { dataDir } = options;
  log?.write("starting\n");
  setTimeout(() => process.exit(9), lifetimeMs).unref(); // a test that fails leaves nobody behind for long
  const how = process.env["COTERIE_FAKE"];
  if (how === "refuse") {
    throw new CoterieError("ALREADY_RUNNING", "a daemon runs here\u001b[2J already", {
      hint: "see coterie status",
    });
  }
  if (how === "crash") process.exit(7);
  if (how === "hang") await new Promise((resolve) => setTimeout(resolve, 60_000));
  if (how === "slow") {
    using _ = recordProgress(dataDir, () => undefined);
    reportProgress("verifying", join(dataDir, "store"), "900 MiB", lifetimeMs);
    await new Promise((resolve) => setTimeout(resolve, 10_000));
  }
  const { state, stop } = await startFake(dataDir);
  writeFileSync(join(dataDir, "asked.json"), JSON.stringify(asked));
  if (how !== "stay") state.onShutdown = () => onShutdown(0);
  const socketPath = join(dataDir, "control.sock");
  const info = {
    peerId: peerA,
    name: "falcon",
    network,
    addresses: ["/ip4/127.0.0.1/tcp/4001"],
    socketPath,
    dataDir,
    created: true,
    pid: process.pid,
  };
  return Object.assign(new NodeClient(createClient(socketPath)), {
    info,
    log: quiet,
    drain: async () => undefined,
    untilInSync: async () => undefined,
    stop,
  });
};

export const initNode: typeof setup.initNode = async ({
  dataDir,
  name = "host",
  networkName = "home",
}) => ({
  peerId: peerA,
  name,
  network: { id: networkId, name: networkName },
  dataDir,
});

export const joinNode: typeof setup.joinNode = async ({ dataDir, ticket, name = "host" }) => {
  if (!ticket.startsWith("coterie1"))
    throw new CoterieError("BAD_TICKET", "this is not a Coterie ticket");
  return { peerId: peerA, name, network, dataDir, outcome: "joined" };
};

export const offlineDoctor: typeof startChecks.offlineDoctor = async () => ({
  checks: [
    { name: "runtime", verdict: "ok", detail: "Node 24", remedy: null },
    { name: "daemon", verdict: "fail", detail: "no daemon runs", remedy: "run: coterie up" },
  ],
});

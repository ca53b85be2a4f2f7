/**
 * What an open page of `coterie testnet ui` costs: `npm run bench -- testnet-page [--nodes 30] [--seconds 20]`. Rounds with and without
 * the page alternate on one idle testnet. The figure is for the page's server and all daemons; Chromium's time is listed beside it.
 * `--dir` measures a running testnet, and writes the key `greeting` there.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type Browser, chromium } from "playwright-core";
import { chromiumProblem, executablePath } from "../../harness/chromium.ts";
import { LiveTestnet } from "../../testnet/lab/processes/nodes.ts";
import {
  commandContext,
  createTestnet,
  type Measurement,
  report,
  rounded,
  wholeNumber,
} from "../support/measurement.ts";
import { usedCpuSeconds } from "../support/process-usage.ts";

const { values: options } = parseArgs({
  options: {
    nodes: { type: "string", default: "30" },
    seconds: { type: "string", default: "20" },
    dir: { type: "string" },
  },
});
const seconds = wholeNumber("--seconds", options.seconds, 1);
/** The order is symmetric, so that a steady drift of the daemons' own work cancels out. */
const rounds = ["closed", "open", "open", "closed"] as const;

type Usage = { daemons: number; server: number; browser: number };

async function cpuSeconds(testnet: LiveTestnet, server: number, browser: Browser): Promise<Usage> {
  const session = await browser.newBrowserCDPSession();
  const { processInfo } = await session.send("SystemInfo.getProcessInfo");
  await session.detach();
  return {
    daemons: testnet.live().reduce((sum, { node }) => sum + usedCpuSeconds(node.process!.pid), 0),
    server: usedCpuSeconds(server),
    browser: processInfo.reduce((sum, { cpuTime }) => sum + cpuTime, 0),
  };
}

async function* measure(testnet: LiveTestnet): AsyncGenerator<Measurement> {
  const nodes = testnet.live().length;
  await using stack = new AsyncDisposableStack();
  const words = [commandContext().io.script, "testnet", "ui", "--no-open", "--dir", testnet.dir];
  const server = spawn(process.execPath, words, { stdio: ["ignore", "pipe", "inherit"] });
  stack.defer(() => void server.kill());
  const [address] = (await once(createInterface(server.stdout), "line")) as [string];
  const browser = stack.use(
    await chromium.launch({ executablePath: executablePath!, args: ["--no-sandbox"] }),
  );
  const page = await browser.newPage();
  await page.goto(address);
  await page.getByRole("button", { name: "Write" }).click();
  await page.getByText(`reached ${nodes} of ${nodes} nodes`).waitFor({ timeout: 120_000 });
  const signedIn = page.url();
  await sleep(seconds * 1_000); // the daemons finish forming their group
  const percent = {
    open: { daemons: 0, server: 0, browser: 0 },
    closed: { daemons: 0, server: 0, browser: 0 },
  };
  for (const round of rounds) {
    const wanted = round === "open" ? signedIn : "about:blank";
    if (page.url() !== wanted) await page.goto(wanted);
    if (round === "open") await page.getByRole("button", { name: "Replay" }).waitFor();
    await sleep(3_000); // the path's animation ends
    const before = await cpuSeconds(testnet, server.pid!, browser);
    await sleep(seconds * 1_000);
    const after = await cpuSeconds(testnet, server.pid!, browser);
    for (const part of ["daemons", "server", "browser"] as const)
      percent[round][part] += (100 * (after[part] - before[part])) / (2 * seconds);
  }
  const { open, closed } = percent;
  yield {
    what: `of a core that an open page adds to its server and ${nodes} idle daemons`,
    wanted: 10,
    value: rounded(open.daemons + open.server - closed.daemons - closed.server),
    unit: "%",
    details: Object.fromEntries(
      Object.entries(percent).flatMap(([round, usage]) =>
        Object.entries(usage).map(([part, value]) => [`${part} % ${round}`, rounded(value)]),
      ),
    ),
  };
}

if (chromiumProblem !== undefined) throw new Error(chromiumProblem);
if (options.dir === undefined) {
  const testnet = createTestnet();
  try {
    await testnet.up(wholeNumber("--nodes", options.nodes, 2));
    await report(measure(testnet), { json: false });
  } finally {
    await testnet.down();
  }
} else await report(measure(new LiveTestnet(options.dir)), { json: false });

/** Runs a day in the office through each pair of proxy and reverse proxy. */
import { CoterieError } from "../../src/core/errors.ts";
import { parseDuration } from "../../src/core/units.ts";
import { launchersOf } from "../../harness/roaming/builds.ts";
import { type OfficeSetup, officeWorld, runOfficeDay } from "../../harness/roaming/office-day.ts";
import { RoamingNet } from "../../harness/roaming/roaming-net.ts";
import { type Measurement, report } from "../support/measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

/** Each program is tried with a port forward and with `ssh -R`. */
const setups: Readonly<Record<string, OfficeSetup>> = {
  "squid-nginx": { proxy: "squid", server: "nginx", role: "forwarded", hasPeerPort: true },
  "squid-caddy": { proxy: "squid", server: "caddy", role: "tunnelled", hasPeerPort: true },
  "dante-nginx": { proxy: "dante", server: "nginx", role: "tunnelled", hasPeerPort: false },
  "dante-caddy": { proxy: "dante", server: "caddy", role: "forwarded", hasPeerPort: false },
};

const { values } = parseFlags({
  options: {
    only: { type: "string" },
    idle: { type: "string", default: "3m" },
    json: { type: "boolean", default: false },
  },
});
const idleMs = parseDuration(values.idle, "--idle");
const chosen = Object.entries(setups).filter(([name]) => name === (values.only ?? name));
if (chosen.length === 0)
  throw new CoterieError("USAGE", `--only must be one of ${Object.keys(setups).join(", ")}`);

async function* measure(): AsyncGenerator<Measurement> {
  const options = { launchers: launchersOf("current"), env: process.env };
  for (const [name, setup] of chosen) {
    const net = await RoamingNet.create(officeWorld(setup), options);
    let times: Record<string, number> | undefined;
    try {
      times = await runOfficeDay(net, { timeoutMs: 60_000, idleMs });
    } finally {
      await net.stop(times === undefined ? "keep" : "remove");
    }
    yield {
      what: `${name}, ${setup.role}: traffic and paths are right after an event, worst`,
      wanted: 20_000,
      value: Math.max(...Object.values(times)),
      unit: "ms",
      details: times,
    };
  }
}

await report(measure(), { json: values.json });

/**
 * Transfers over a slow link, shaped by the kernel, between nodes whose firewalls admit only the main port. Needs Linux, tc and nft.
 * `npm run bench -- slow-link [--kbit 256] [--mb 4] [--work file|import|folder] [--open-ports] [--json]`
 */
import { transferOverSlowLink } from "../../harness/slow-link.ts";
import { type Measurement, report, withTemporaryFolder } from "../support/measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    kbit: { type: "string", multiple: true, default: ["1000", "256"] },
    mb: { type: "string", default: "4" },
    work: { type: "string", multiple: true, default: ["file", "import", "folder"] },
    "open-ports": { type: "boolean", default: false },
    json: { type: "boolean", default: false },
  },
});

async function* measure(): AsyncGenerator<Measurement> {
  const bytes = Number(values.mb) * 1e6;
  for (const kbit of values.kbit.map(Number)) {
    for (const work of values.work as ("file" | "import" | "folder")[]) {
      const link = { kbit, bytes, work, hasFirewall: !values["open-ports"] };
      const { ms, putsMs, suspicions, sentBytes } = await withTemporaryFolder((folder) =>
        transferOverSlowLink(folder, link),
      );
      const name = `${work} at ${kbit} kbit/s`;
      const lineMs = (8 * bytes) / kbit;
      const details = { percentOfLine: Math.round((100 * lineMs) / ms), sentBytes };
      yield { what: name, wanted: lineMs / 0.8, value: ms, unit: "ms", details };
      const puts = { value: Math.max(...putsMs), details: { puts: putsMs.length } };
      yield { what: `${name}: slowest put`, wanted: 2_000, unit: "ms", ...puts };
      yield {
        what: `${name}: suspicions`,
        wanted: 0,
        value: suspicions,
        unit: "times",
        details: {},
      };
    }
  }
}

await report(measure(), values);

/** `npm run bench -- compare [NAME...] [--runs 5] [--release COMMIT]`: Coterie beside real peers, as medians of alternating runs. Needs Linux. */
import { buildRelease, recordedReleases, lastRelease } from "../../harness/releases/build.ts";
import { printLoad } from "../support/measurement.ts";
import { withOwnLoopback } from "../support/own-loopback.ts";
import { compare, printHead } from "../support/side-by-side.ts";
import { encryptedBackup } from "./parts/encryption.ts";
import { file, getTree } from "./parts/file.ts";
import { folders } from "./parts/folders.ts";
import { idle, spread, testnet } from "./parts/groups.ts";
import { growth } from "./parts/growth.ts";
import { largeStore } from "./parts/large-store.ts";
import { libraryOptions, prepareLibrary } from "./parts/library/run.ts";
import { memory } from "./parts/memory.ts";
import { replication } from "./parts/replication.ts";
import { besideNode } from "./parts/runtime.ts";
import { serveDirectory } from "./parts/serve-directory.ts";
import { serve } from "./parts/serve.ts";
import { status } from "./parts/status.ts";
import { compareTree, treeOptions } from "./parts/tree/run.ts";
import { copies, slowFlushes, writes } from "./parts/writes.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values, positionals } = parseFlags({
  allowPositionals: true,
  options: {
    runs: { type: "string", default: "5" },
    node: { type: "string", default: process.execPath },
    release: { type: "string" },
    ...treeOptions,
    ...libraryOptions,
  },
});
const byDefault = [writes, copies, spread, file, status, idle, testnet, ...folders];
const all = [
  ...byDefault,
  getTree,
  slowFlushes,
  ...growth,
  largeStore("keys", 100_000),
  largeStore("million", 1_000_000),
  memory,
  replication,
  encryptedBackup,
  serve,
  serveDirectory,
  besideNode(values.node),
];
const chosen =
  positionals.length === 0 ? byDefault : all.filter(({ name }) => positionals.includes(name));

const hasLibrary = positionals.includes("library");

if (chosen.length + Number(hasLibrary) < positionals.length || !(Number(values.runs) >= 1)) {
  process.stderr.write(
    `usage: npm run bench -- compare [${all.map(({ name }) => name).join(" | ")} | library]... [--runs N] [--release COMMIT] [--node PATH] [--tree DIR]\n`,
  );
  process.exit(2);
}
// while the registry is in reach
if (chosen.some(({ peer }) => peer === lastRelease)) buildRelease(lastRelease);
if (values.release !== undefined) buildRelease(values.release);
const { tree, systems } = values;
for (const release of tree === undefined ? [] : recordedReleases())
  if (systems.includes(release)) buildRelease(release);
const compareLibrary = hasLibrary ? prepareLibrary(values) : undefined;
const code = withOwnLoopback();
if (code !== undefined) process.exit(code);
printLoad("before");
if (tree === undefined) {
  if (chosen.length > 0) printHead(values.release);
  for (const comparison of chosen) await compare(comparison, Number(values.runs), values.release);
} else await compareTree({ ...values, tree });
await compareLibrary?.();

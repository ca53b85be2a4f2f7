import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { defineConfig } from "vitest/config";
import { ShortReporter } from "./test/support/short-reporter.ts";
import { skippedReporter } from "./test/support/skipped-reporter.ts";

/** Attacks, guides, browsers, and disks and machines that fail: `npm run test:slow`. */
const slowTests = [
  "test/daemon/addresses.test.ts",
  "test/daemon/backup.test.ts",
  "test/daemon/browser.test.ts",
  "test/daemon/child-processes.test.ts",
  "test/daemon/churn.test.ts",
  "test/daemon/crash.test.ts",
  "test/daemon/failing-store.test.ts",
  "test/daemon/files.test.ts",
  "test/daemon/forks.test.ts",
  "test/daemon/full-disk.test.ts",
  "test/daemon/larger-group.test.ts",
  "test/daemon/long-absences.test.ts",
  "test/daemon/many-fetches.test.ts",
  "test/daemon/never-met.test.ts",
  "test/daemon/removed-admin.test.ts",
  "test/daemon/services.test.ts",
  "test/daemon/share-sync.test.ts",
  "test/daemon/signals.test.ts",
  "test/daemon/stolen-laptop.test.ts",
  "test/daemon/tickets.test.ts",
  "test/daemon/unattended.test.ts",
  "test/daemon/upgrade.test.ts",
  "test/daemon/verdicts.test.ts",
  "test/features/admin/passphrase.test.ts",
  "test/features/backup/{age,encrypted}.test.ts",
  "test/features/council/{daemons,operators}.test.ts",
  "test/features/council/fencing.test.ts",
  "test/features/council/lease-run.test.ts",
  "test/features/files/{concurrent-gets,large-vectors,serve-clients}.test.ts",
  "test/features/folders/{bug-reports,copies,faults,mapped-files,programs,rejoin,uncovered-daemons}.test.ts",
  "test/features/health/{daemons,obstacles,websocket}.test.ts",
  "test/features/jobs/{batches,daemons,tools}.test.ts",
  "test/features/jobs/hostile-jobs.test.ts",
  "test/features/kv/{copies,undo-after-absence}.test.ts",
  "test/features/namespaces/{daemons,history-access,lifecycle,sharded}.test.ts",
  "test/features/losses/farewell.test.ts",
  "test/host/net/slow-link.test.ts",
  "test/recovery-guide.test.ts",
  "test/host/net/neighbours/neighbours.test.ts",
  "test/host/net/process.test.ts",
  "test/host/net/discovery/rejoin.test.ts",
  "test/host/platform/other-systems.test.ts",
  "test/host/store/{interrupted-checkpoints,vacuum}.test.ts",
  "test/hostile/false-copies.test.ts",
  "test/hostile/peer-attacks.test.ts",
  "test/hostile/smallest-frames.test.ts",
  "test/migrations/interrupted.test.ts",
  "test/releases/{handshake,lifetimes,long-absences,mixed-data,side-by-side,web-addresses}.test.ts",
  "test/sim/{planted-bugs,split}.test.ts",
  "test/testnet/clock.test.ts",
  "test/testnet/converge.test.ts",
  "test/testnet/{evidence,example-store,guide,library,reaper,verdicts}.test.ts",
  "test/testnet/maelstrom/programs.test.ts",
  "test/testnet/model/evidence.test.ts",
  "test/testnet/netns/mobility.test.ts",
  "test/testnet/netns/namespaces.test.ts",
  "test/testnet/netns/nat-traversal.test.ts",
  "test/testnet/netns/{program,ssh}.test.ts",
  "test/testnet/partition-test/{convergence,gossip}.test.ts",
  "test/testnet/program-test.test.ts",
  "test/testnet/traffic/traffic-check.test.ts",
  "test/testnet/ui.test.ts",
];

/** Long variants of what `npm test` covers. `COTERIE_TEST_LONG=1` adds them to it. */
const longTests = [
  "bench/scale/model/scale.test.ts",
  "test/api/{costly-input,hostile-clients,lost-writes,openapi}.test.ts",
  "test/cli/{age,completion,launcher}.test.ts",
  "test/daemon/{data-dir-paths,documents,drain,hooks,members,systemd-notify,trace,watch-resumes}.test.ts",
  "test/daemon/{error-lines,everyday-input,join,leave,stock-noise}.test.ts",
  "test/{examples,yjs}.test.ts",
  "test/features/admin/{autostart,commands,lifecycle}.test.ts",
  "test/features/{backup/restore,council/histories,events/event,logs/doc-provider}.test.ts",
  "test/features/documents/{checkpoints,documents,routes}.test.ts",
  "test/features/event-cost.test.ts",
  "test/features/export/{commands,from-backup}.test.ts",
  "test/features/files/{blocks/block-store,blocks/crash,transfer/fetcher}.test.ts",
  "test/features/files/{copy-repair,false-claims,files,serve,share-data,share-protection,unixfs}.test.ts",
  "test/features/folders/{audits,commands,deadlines,hidden-edits,mass-damage,real-disk}.test.ts",
  "test/features/folders/{ignore-files,resolve,returns,schedules,simulation,uncovered,waiting-paths}.test.ts",
  "test/features/jobs/{process,results,worker}.test.ts",
  "test/features/kv/{commands,expiry,import-export,import-formats,undo}.test.ts",
  "test/features/{losses/slow-disk,members/ranks,schedules/schedules,schedules/ticks,ui/page-server}.test.ts",
  "test/features/services/{commands,connect,early-data,gateway,hostile-members,services}.test.ts",
  "test/features/sync/daemons.test.ts",
  "test/host/net/channels/{bulk-attacks,bulk-transport,fairness,frame-stream}.test.ts",
  "test/host/net/{connections/reconnect,distant-peer,faults/link-shaping,hostile-peers}.test.ts",
  "test/host/net/{discovery/mdns,discovery/resolve-names,nat/relay,paths/web}.test.ts",
  "test/host/net/web/{certificates,connect,transport}.test.ts",
  "test/host/net/libp2p/{content-routing,downgrade,encryption,gossip-repair}.test.ts",
  "test/host/process/{heap,process-tree,run-command,worker-thread}.test.ts",
  "test/hostile/{hostile-majority,store-faults}.test.ts",
  "test/membership/gate-flood.test.ts",
  "test/migrations/{schema-2,schema-4,schema-6}.test.ts",
  "test/reconciliation/{convergence,corruption-checker,hostile-peers,local-replica,sync-peers}.test.ts",
  "test/releases/data.test.ts",
  "test/scopes/{handoff,schedules}.test.ts",
  "test/sim/{regressions,sync,years}.test.ts",
  "test/state/{quota,value-index}.test.ts",
  "test/support/skipped-reporter.test.ts",
  "test/testnet/{checkers/check,commands/chaos,loopback/program,netns/nat}.test.ts",
  "test/testnet/scenario/{matrix,run}.test.ts",
  "test/testnet/{asymmetric-partition,example-counter,own-node,pause,power,restart,up-down}.test.ts",
];

/** Their daemons take all cores, and would make tests beside them time out. */
const roamingTests = ["test/testnet/roaming/{examples,office,seeds,verdicts,wiring}.test.ts"];
/** These need the npm registry. */
const installTests = ["test/packaging/{install,package,release-files}.test.ts"];
const wineTests = ["test/windows/*.test.ts"];
const onlyAsRoot = ["test/features/jobs/slurm.test.ts"];
/** The product takes other paths as root, so these run as both users. */
const alsoAsRoot = [
  "test/features/jobs/{hostile-jobs,pid-namespace,process,sandbox}.test.ts",
  "test/testnet/netns/program.test.ts",
];

const allTests = "{test,bench}/**/*.test.ts";
/** These run in both suites. */
const withLongVariants = globSync(allTests)
  .filter((file) => readFileSync(file, "utf8").includes("support/suite.ts"))
  .map((file) => file.replaceAll("\\", "/"));

const long = { COTERIE_TEST_LONG: "1" };
const leftToSlow =
  process.env["COTERIE_TEST_LONG"] === "1" ? slowTests : [...slowTests, ...longTests];

/** CI sets this if it also runs the slow suite, which has these files whole. */
const runLater = process.env["COTERIE_TEST_ONCE"] === "1" ? withLongVariants : [];

const suites = [
  {
    name: "fast",
    include: [allTests],
    exclude: [
      ...leftToSlow,
      ...runLater,
      ...roamingTests,
      ...installTests,
      ...wineTests,
      ...onlyAsRoot,
    ],
  },
  { name: "slow", include: [...slowTests, ...longTests, ...withLongVariants], env: long },
  { name: "roaming", include: roamingTests, env: long },
  { name: "install", include: installTests },
  { name: "wine", include: wineTests },
  { name: "root", include: [...onlyAsRoot, ...alsoAsRoot], env: long },
];

/** Each commit tries other cases, and always the same ones. Outside a checkout, the seed is 0. */
function seedOfCommit(): string {
  const { status, stdout } = spawnSync("git", ["rev-parse", "HEAD"], { encoding: "utf8" });
  return String(status === 0 ? Number.parseInt(stdout.slice(0, 7), 16) : 0);
}

const rootPattern = import.meta.dirname.replaceAll("\\", "/").replaceAll(/\W/g, "\\$&");

/**
 * Node loads `src` itself, which is faster than Vite's transform and its getter for each import.
 * Its exports are then read-only, so Vite keeps the modules that store-origin.test.ts alters.
 */
const sourceLoading = {
  external: [new RegExp(`^${rootPattern}/src/.*\\.ts$`)],
  inline: [/\/(platform\/os|store\/store-origin|daemon\/open-state)\.ts$/],
};

/** Suites do not extend the root, since they would then ignore `--maxWorkers`. */
const common = {
  env: {
    PROPERTY_SEED: process.env["PROPERTY_SEED"] ?? seedOfCommit(),
    // for threads and processes that run the sources: stripping types is most of their start
    NODE_COMPILE_CACHE: `${import.meta.dirname}/node_modules/.cache/coterie-tests`,
  },
  setupFiles: ["test/support/property-seed.ts"],
  pool: "forks",
  server: { deps: sourceLoading },
  isolate: false, // loading and compiling the code again for each file takes a third of the CPU time
  testTimeout: 240_000, // This only ends a test that hangs. Each wait has a shorter limit.
  expect: { poll: { timeout: 25_000 } },
  hookTimeout: 240_000,
};

export default defineConfig({
  test: {
    projects: suites.map((suite) => ({
      test: { ...common, ...suite, env: { ...common.env, ...suite.env } },
    })),
    maxWorkers: 4, // many tests wait for real processes
    teardownTimeout: 10_000,
    reporters: [new ShortReporter(), skippedReporter(process.env["COTERIE_TEST_STRICT"] === "1")],
  },
});

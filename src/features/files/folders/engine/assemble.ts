/** Builds the parts of an engine, each after those that it uses. */
import { Applier } from "./applier.ts";
import { Awaited } from "./awaited.ts";
import { Backlog } from "./backlog.ts";
import { delaysDatabase } from "./databases.ts";
import { Deletions } from "./deletions.ts";
import { Downloads } from "./downloads.ts";
import { Examiner } from "./examiner.ts";
import { Feed } from "./feed.ts";
import { History } from "./history.ts";
import { Journal } from "./folder-journal.ts";
import { LiveCache } from "./live-cache.ts";
import { Marker } from "./marker.ts";
import { NewDirectories } from "./new-directories.ts";
import { Observer } from "./observer.ts";
import type { EngineDeps } from "./parts.ts";
import { Publisher } from "./publisher.ts";
import { Restores } from "./restores.ts";
import { RuleFiles } from "./rule-files.ts";
import { Rules } from "./rules.ts";
import { Scanner } from "./scanner.ts";
import { SentFiles } from "./sent-files.ts";
import { Shelf } from "./shelf.ts";
import { Verifier } from "./verifier.ts";
import { Uncovered } from "./uncovered.ts";
import { Withdrawals } from "./withdrawals.ts";

export type Parts = EngineDeps & {
  readonly applier: Applier;
  readonly awaited: Awaited;
  readonly backlog: Backlog;
  readonly deletions: Deletions;
  readonly downloads: Downloads;
  readonly examiner: Examiner;
  readonly feed: Feed;
  readonly history: History;
  readonly journal: Journal;
  readonly liveCache: LiveCache;
  readonly marker: Marker;
  readonly newDirectories: NewDirectories;
  readonly observer: Observer;
  readonly restores: Restores;
  readonly ruleFiles: RuleFiles;
  readonly rules: Rules;
  readonly scanner: Scanner;
  readonly sentFiles: SentFiles;
  readonly shelf: Shelf;
  readonly verifier: Verifier;
  readonly uncovered: Uncovered;
  /** Asks for another pass. */
  readonly wake: () => void;
  /** Aborts when the engine stops. */
  readonly stopped: AbortSignal;
};

export function assemble(deps: EngineDeps, wake: () => void, stopped: AbortSignal): Parts {
  const backlog = new Backlog(deps.clock, wake);
  const rules = new Rules(deps);
  const uncovered = new Uncovered({ ...deps, rules });
  const awaited = new Awaited(deps.index);
  const observer = new Observer({ ...deps, awaited }, backlog, stopped);
  const deletions = new Deletions(deps, backlog, wake);
  const isInDoubt = (path: string): boolean =>
    deletions.paths.has(path) || backlog.problems.has(path) || delaysDatabase(backlog, path);
  const ruleFiles = new RuleFiles({ ...deps, backlog, observer, rules });
  const newDirectories = new NewDirectories({ ...deps, awaited, backlog, deletions, uncovered });
  const shared = {
    ...deps,
    awaited,
    backlog,
    observer,
    uncovered,
    ruleFiles,
    newDirectories,
    sentFiles: new SentFiles({ ...deps, backlog, rules }),
    marker: new Marker(deps),
    liveCache: new LiveCache(deps.state),
    journal: new Journal(deps),
    restores: new Restores(backlog),
    deletions,
    downloads: new Downloads(deps, backlog, wake),
    history: new History({ ...deps, backlog, observer, wake }),
    scanner: new Scanner({
      ...deps,
      backlog,
      uncovered,
      rules: () => rules.current,
      isInDoubt,
      isMissing: (path) => deletions.isMissing(path),
      doubts: () => [...deletions.paths, ...backlog.problems.keys()],
      isHeld: (path, found) => newDirectories.skips(path, found),
      onNotified: (path) => newDirectories.onChanged(path),
      onListed: (path): void => shelf.onListed(path),
      onScanned: (directory, changed) => ruleFiles.onScanned(directory, changed),
      wake,
    }),
  };
  const applier = new Applier({ ...shared, beforeNewRules: (task) => rules.beforeChange(task) });
  const shelf = new Shelf({ ...shared, rules });
  const examiner = new Examiner({
    ...shared,
    applier,
    rules,
    shelf,
    publisher: new Publisher(shared),
    withdrawals: new Withdrawals({ ...shared, rules }),
  });
  const feed = new Feed(shared, backlog);
  const verifier = new Verifier({ ...shared, rules }, stopped);
  return { ...shared, applier, examiner, feed, rules, shelf, stopped, verifier, wake };
}

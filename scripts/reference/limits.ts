/** The page of limits and periods. Each value is imported from the code that enforces it, and other pages link to its headings. */
import { apiLimits } from "../../src/api/limits.ts";
import { humanBytes, humanCount, plural } from "../../src/cli/format.ts";
import { describeKeys } from "../../src/config/schema.ts";
import { followingMembers, freeingSpace } from "../../src/core/headroom.ts";
import { limits } from "../../src/core/limits.ts";
import { parseByteSize } from "../../src/core/units.ts";
import { crdtLimits } from "../../src/crdt/limits.ts";
import { patienceMs as copyPatienceMs } from "../../src/durability/copy-wait.ts";
import { durabilityLimits } from "../../src/durability/limits.ts";
import { councilLimits } from "../../src/features/data/council/limits.ts";
import { roomLimits } from "../../src/features/data/doc-provider/rooms/limits.ts";
import { documentLimits } from "../../src/features/data/documents/limits.ts";
import { exportLimits } from "../../src/features/data/export/limits.ts";
import { kvLimits } from "../../src/features/data/kv/limits.ts";
import { streamsMax as tokenStreamsMax } from "../../src/features/data/web-apps/token-session.ts";
import { tokensMax } from "../../src/features/data/web-apps/tokens.ts";
import { shownMs as deletionShownMs } from "../../src/features/files/folders/deletion-text.ts";
import { folderLimits } from "../../src/features/files/folders/limits.ts";
import { keeperLimits, keeperSizes } from "../../src/features/files/keepers/limits.ts";
import { fileLimits } from "../../src/features/files/shares/limits.ts";
import { waitMsMax as firstSyncMsMax } from "../../src/features/framework/first-sync.ts";
import { eventLimits } from "../../src/features/network/events/limits.ts";
import { expiresMsDefault as ticketMs } from "../../src/features/network/members/invitations.ts";
import { neighbourWaitMsMax as labelsWaitMsMax } from "../../src/features/network/members/returns.ts";
import { questionLimits } from "../../src/features/network/questions/limits.ts";
import { traceLimits } from "../../src/features/network/trace/limits.ts";
import { hookLimits } from "../../src/features/programs/hooks/limits.ts";
import { pendingMsMax as slurmPendingMsMax } from "../../src/features/programs/jobs/executors/slurm.ts";
import { jobLimits } from "../../src/features/programs/jobs/limits.ts";
import { calmMs as lenderCalmMs } from "../../src/features/programs/jobs/worker/owner-use.ts";
import { scheduleLimits } from "../../src/features/programs/schedules/limits.ts";
import { serviceLimits } from "../../src/features/programs/services/limits.ts";
import { deliveryMs, searchMs } from "../../src/features/safety/deleted-text/offer.ts";
import {
  namesShownMax as rollbackNamesMax,
  shownForMs as rollbackShownMs,
} from "../../src/features/status/health/fork-problems.ts";
import { healthLimits } from "../../src/features/status/health/limits.ts";
import { usageLimits } from "../../src/features/status/usage/limits.ts";
import { gapWaitMs } from "../../src/history/retention-clock.ts";
import { knownBytesMax } from "../../src/host/disk/disk-meter.ts";
import { hostLimits } from "../../src/host/limits.ts";
import { keptLines } from "../../src/host/process/logged-command.ts";
import { stopRecordBytesMin, validMs as verifiedMs } from "../../src/host/store/clean-stop.ts";
import { intervalMs as verifyIntervalMs } from "../../src/host/store/verifier.ts";
import { dialTimes } from "../../src/membership/dial-time.ts";
import { netLimits } from "../../src/net/limits.ts";
import { dhtLimits } from "../../src/net/public-dht/limits.ts";
import { sessionsMax } from "../../src/pages/sessions.ts";
import { scopeLimits } from "../../src/private-namespaces/limits.ts";
import { stuckMsMax } from "../../src/reconciliation/agreement.ts";
import { stateLimits } from "../../src/state/limits.ts";
import { memberQuotaDivisor } from "../../src/state/quota.ts";
import { bytesPerEntry } from "../../src/state/storage/usage.ts";
import { code, table } from "./markdown.ts";

/** `changedBy` names the setting, option or command of a value that is only a default. */
type Row = readonly [name: string, value: string, changedBy?: string];

const dayMs = 86_400_000;
const timeUnits = [
  ["day", dayMs],
  ["hour", 3_600_000],
  ["minute", 60_000],
  ["second", 1_000],
] as const;

function time(ms: number): string {
  const [unit, unitMs] = timeUnits.find(([, size]) => ms % size === 0) ?? ["millisecond", 1];
  return plural(ms / unitMs, unit);
}

const size = (bytes: number): string =>
  bytes <= 1_024 ? plural(bytes, "byte") : humanBytes(bytes).replace(".0 ", " ");
const count = humanCount;
const rate = ({ burst, perSecond }: { burst: number; perSecond: number }): string =>
  `${burst} in a row, then one every ${time(Math.round(1_000 / perSecond))}`;

function setting(name: string, key: string): Row {
  const value = describeKeys().find((help) => help.key === key)?.default;
  const bytes = typeof value === "string" ? parseByteSize(value) : undefined;
  if (key.endsWith("Days") && typeof value === "number") return [name, time(value * dayMs), key];
  if (bytes === undefined) throw new Error(`${key} is not a setting of days or bytes`);
  return [name, size(bytes), key];
}

const areas: Readonly<Record<string, readonly Row[]>> = {
  "Keys and values": [
    ["Key", size(limits.keyBytesMax)],
    ["Value", size(limits.valueBytesMax)],
    ["Name of a namespace", size(limits.namespaceBytesMax)],
    ["Public namespaces, beyond which a node creates no more", count(limits.namespacesMax)],
    ["Atomic batch", `${limits.batchEntriesMax} keys, ${size(limits.batchBytesMax)}`],
    ["Record", `${crdtLimits.recordFieldsMax} fields, ${size(stateLimits.recordBytesMax)}`],
    ["Lifetime of a key", time(kvLimits.lifetimeMsMax)],
    setting("All public state", "state.quota"),
    ["Part of that quota that one member may use", `1/${memberQuotaDivisor}`],
    ["Overhead of an entry, in quotas and in `usage`", size(bytesPerEntry)],
    ["Wait for a new member's first sync", time(firstSyncMsMax.connected)],
    ["The same wait while no member is connected", time(firstSyncMsMax.alone)],
    ["Clock error that causes a warning", time(limits.clockOffMs)],
  ],
  History: [
    setting("Replaced and deleted values, and removed namespaces, are kept", "state.historyDays"),
    setting("History of the public state, and of each private namespace", "state.historySize"),
    setting("Work that was erased unseen, in addition", "state.historySize"),
    ["Uptime before a node without neighbours counts a jump of its clock", time(gapWaitMs)],
    [
      "Own writes to a key that postpone the warning of unseen work by that period",
      `${stateLimits.busyKey.ownVersionsMin} in ${time(stateLimits.busyKey.withinMs)}`,
    ],
    ["Lost writes that `explain` lists", count(kvLimits.explainLostMax)],
  ],
  Deletions: [
    setting("Grace period: the record of a deletion is kept at least", "state.gracePeriodDays"),
    [
      "Part of `state.quota` for deletions that wait longer for absent members",
      `1/${stateLimits.waitingDeletionsQuotaDivisor}`,
    ],
    ["Collected deletions in a node's archive", count(stateLimits.archivedDeletions.usually)],
    ["Spans of received writes that a node remembers", count(stateLimits.spansMax)],
    ["Spans for each writer", count(stateLimits.spansPerWriterMax)],
    ["Saved values in `dropped/`", size(exportLimits.dropped.folderBytes)],
  ],
  Documents: [
    ["Text", `${count(documentLimits.docUnitsMax)} UTF-16 code units`],
    ["Past edits, at which a document is full", size(documentLimits.docBytesMax)],
    [
      "`status` warns of an old document at",
      `${count(documentLimits.docEntriesWarned)} entries, or ${documentLimits.docFullnessWarned * 100}% full`,
    ],
    [
      "Insertions of an edit that applies once if several members make it",
      count(documentLimits.docSharedInsertionsMax),
    ],
    ["Such insertions since the last `doc refresh`", count(documentLimits.docSharedClientsMax)],
    ["Granting access searches for deleted text for", time(searchMs)],
    ["`--fresh-docs` waits for the holders that are online for", time(deliveryMs)],
  ],
  "Events and questions": [
    ["Event, question or answer", size(eventLimits.dataBytesMax)],
    ["Topic", size(eventLimits.topicBytesMax)],
    [
      "Messages that a node publishes, each an event or a bundle",
      `${count(eventLimits.publishBurst)} in a row, then ${eventLimits.publishPerSecond} a second`,
    ],
    ["Bundle", `${eventLimits.bundleEventsMax} events, ${size(eventLimits.dataBytesMax)}`],
    ["An event waits to share a bundle for", time(eventLimits.streamLingerMs)],
    ["An event waits for one that it has overtaken for", time(eventLimits.holdMs)],
    ["A silent member that may run 0.9.0 prevents bundles for", time(eventLimits.silenceMs)],
    ["Events that wait for a slow subscriber or hook", size(eventLimits.queueBytesMax)],
    ["Time to answer a question", time(questionLimits.withinMs), "--timeout"],
    ["Longest time to answer", time(questionLimits.withinMsMax)],
    ["Unanswered questions of one handler", count(questionLimits.openMax)],
  ],
  "Private and sharded namespaces": [
    ["Copies on one node, including folders but not removed ones", count(scopeLimits.heldMax)],
    ["Values in one namespace", size(scopeLimits.quotaBytes), "namespace quota"],
    [
      "Rules and settings by one manager in all namespaces, including removed ones, plus one for each that it has created and each that it has joined",
      count(scopeLimits.registersPerMemberMax),
    ],
    ["Copies of a sharded namespace", count(scopeLimits.copiesMax)],
    ["Free disk space that a member needs to take a copy", size(scopeLimits.roomBytesMin)],
    [
      "A holder that is down is replaced after",
      time(scopeLimits.replaceAfterMs),
      "--replace-after",
    ],
    ["A write waits for each further holder for", time(scopeLimits.secondHolderMs)],
  ],
  "Councils and leases": [
    ["Voters", count(councilLimits.votersMax)],
    ["Registers and leases of a council", count(councilLimits.registersMax)],
    ["Name of a register", size(councilLimits.keyBytesMax)],
    ["Value of a register", size(councilLimits.valueBytesMax)],
    ["A lease lasts", time(councilLimits.leaseMsDefault), "--ttl"],
    ["Longest lease", time(councilLimits.leaseMsMax)],
    ["Places in a lease's queue", count(councilLimits.waitersMax)],
    ["A waiter that does not take its turn loses it after", time(councilLimits.leaseTurnMs)],
  ],
  "Export and import": [
    ["File for `kv import`, unless it has JSON lines", size(kvLimits.importFileBytesMax)],
    ["JSON elements and properties in such a file", count(kvLimits.importFileItemsMax)],
    ["Row of a table", size(kvLimits.importRowBytesMax)],
    ["First lines that are searched for a table's header", count(kvLimits.importHeadLines)],
    [
      "Input without a valid line, after which an import stops",
      `${count(limits.importInvalidLinesMax)} lines or ${size(limits.importInvalidBytesMax)}`,
    ],
    ["Errors that an import explains", count(exportLimits.errorsReported)],
  ],
  Folders: [
    ["File", size(folderLimits.fileBytesMax)],
    ["Path", size(limits.keyBytesMax)],
    ["Chunk, the unit of transfer", size(folderLimits.chunkBytes)],
    ["Replaced and deleted files are kept", time(folderLimits.historyMs)],
    [
      "Replaced versions in one folder",
      size(folderLimits.historyChunks * folderLimits.chunkBytes),
      "folders.history",
    ],
    ["Free disk space below which deleted files may go early", size(folderLimits.nearlyFullBytes)],
    ["`status` offers to restore a deleted directory for", time(deletionShownMs)],
    ["Later changes that end this offer", count(folderLimits.recentEntriesMax)],
    ["A deletion is sent after", time(folderLimits.deletionRestMs)],
    ["A file that was edited here is not replaced for", time(folderLimits.editedRestMs)],
    ["A new directory is sent once it has been unchanged for", time(folderLimits.quietMs)],
    ["A new directory that keeps changing is sent after", time(folderLimits.quietMsMax)],
    [
      "Mass deletion, if it is also more than half of the files",
      `${folderLimits.massDeletionMin} files in ${time(folderLimits.massDeletionMs)}`,
    ],
    ["Interval between full scans", time(folderLimits.scanMs)],
    ["The same interval on a network drive", time(folderLimits.unwatchedScanMs)],
    [
      "Largest folder that each full scan reads again, where file times are unreliable",
      size(folderLimits.scrubbedBytesMax),
    ],
    ["Largest such folder that `sync` reads again", size(folderLimits.surveyedBytesMax)],
    ["In larger ones, a file is read again until its age is", time(folderLimits.mappedMsMax)],
    [
      "Patterns in an ignore file",
      `${count(folderLimits.patternsMax)}, with ${count(folderLimits.wildcardCharsMax)} characters in those with wildcards`,
    ],
    ["Ignore file", size(folderLimits.ruleTextCharsMax)],
    ["All `.gitignore` files of a folder", size(folderLimits.gitignoreCharsMax)],
  ],
  Keepers: [
    ["Members with access to a kept folder or namespace", count(keeperLimits.readersMax)],
    ["A folder's earlier versions are kept", time(keeperLimits.historyMs), "keeper add --history"],
    ["Interval between a keeper's checks of its files", time(keeperLimits.scrubMs)],
    ["Writers free a keeper's space within about", time(keeperLimits.countMsMax)],
    ["Part of `keeper.quota` that is reserved for deletions", size(keeperSizes.slackBytesMax)],
    ["Free disk space that a keeper leaves", size(keeperLimits.headroomBytes)],
  ],
  Shares: [
    setting("All blocks of shares and jobs on a node", "files.quota"),
    ["Name of a share", size(fileLimits.shareNameBytesMax)],
    ["Copies of a share", count(fileLimits.copiesMax)],
    ["Files, directories and links that one `get` writes", count(fileLimits.extractEntriesMax)],
    ["`share get` caches a share that is smaller than", size(fileLimits.directGetBytesMin)],
    ["Free disk space that shares leave", size(fileLimits.filesHeadroomBytes)],
  ],
  Services: [
    ["Services of a node", count(serviceLimits.servicesPerNodeMax)],
    ["Forwards of a node", count(serviceLimits.forwardsMax)],
    [
      "Connections of a member to one service of another",
      count(serviceLimits.tunnelsPerServiceMax),
    ],
    ["Connections of a member to all services of another", count(netLimits.bulkChannelsPerPeerMax)],
    ["An idle tunnel is closed after", time(serviceLimits.tunnelIdleMs)],
    ["A tunnel to a member that does not answer is closed after", time(netLimits.silentTunnelMs)],
    ["Interval between health checks", time(serviceLimits.healthIntervalMs)],
    ["Failed checks in a row that mark a program down", count(serviceLimits.healthFall)],
    ["Passed checks in a row that mark it up", count(serviceLimits.healthRise)],
    ["A check waits for the program to close its connection", time(serviceLimits.healthCloseMs)],
    ["Failed connections in a row that eject a provider", count(serviceLimits.ejectAfterFailures)],
    [
      "An ejection lasts",
      `${time(serviceLimits.ejectFirstMs)} to ${time(serviceLimits.ejectMsMax)}`,
    ],
  ],
  Hooks: [
    ["Hooks of a node", count(hookLimits.hooksMax)],
    ["Commands of all hooks that run at once", count(hookLimits.runsAtOnceMax)],
    ["Commands of one `question` hook that run at once", count(hookLimits.answersAtOnceMax)],
    ["A command is killed after", time(hookLimits.timeoutMs), "--timeout"],
    ["Pause before a retry", `${time(hookLimits.retryMs)} to ${time(hookLimits.retryMsMax)}`],
    ["`health-changed` runs once a verdict has lasted", time(hookLimits.healthLastsMs)],
    ["A returning member's event waits for its labels for", time(labelsWaitMsMax)],
    ["Lines of a command's output that are logged each minute", `The first and last ${keptLines}`],
  ],
  Schedules: [
    ["Schedules of a node", count(scheduleLimits.schedulesMax)],
    ["Commands of all schedules that run at once", count(scheduleLimits.runsAtOnceMax)],
    ["A command is killed after", time(scheduleLimits.timeoutMs), "--timeout"],
    ["A run counts as missed after", time(scheduleLimits.lateMs)],
    ["Missed runs that `--catch-up all` makes up", count(scheduleLimits.catchUpMax)],
    ["Recorded runs of each schedule", count(scheduleLimits.ticksShownMax)],
  ],
  Jobs: [
    ["Memory of a job", size(jobLimits.memoryBytesDefault), "--memory"],
    ["Running time of a job", time(jobLimits.timeoutMsDefault), "--timeout"],
    ["Longest running time", time(jobLimits.timeoutMsMax)],
    ["Retries of a failed job", count(jobLimits.retriesDefault), "--retries"],
    ["Processes and threads of a job", count(jobLimits.processesMax)],
    ["Inputs of a job", count(jobLimits.inputsMax)],
    ["Part of the lender's `files.quota` for results", `1/${1 / jobLimits.waitingResultsPart}`],
    ["Inputs that a lender caches", size(jobLimits.inputCacheBytesMax)],
    ["End of stdout, and of stderr, that a cancelled job keeps", size(jobLimits.cancelledBytesMax)],
    ["A job without undelivered results is listed for", time(jobLimits.keptMs)],
    ["Jobs that a node lists", count(jobLimits.jobsMax)],
    ["In a full list, a delivered job makes room after", time(jobLimits.keptMsMin)],
    ["A lender counts as idle once other programs have been quiet for", time(lenderCalmMs)],
    ["`run` waits for data on an open pipe for", time(jobLimits.pipelineWaitMs)],
    ["A job is taken from a lender that exceeds its time by", time(jobLimits.stateMsMax.running)],
    ["A job is taken from a Slurm queue after", time(slurmPendingMsMax)],
    ["Longest pause before a refused job is offered again", time(jobLimits.restMsMax)],
    [
      "Subdirectories of `--programs` that are searched for data directories",
      count(hostLimits.searchedDirectoriesMax),
    ],
  ],
  "Library and web applications": [
    ["Open calls of one connection", count(apiLimits.openCallsMax)],
    ["Open calls of one kind, such as keys or logs", count(apiLimits.openCallsOfKindMax)],
    ["Web tokens of a node", count(tokensMax)],
    ["Streams of one token", count(tokenStreamsMax)],
    ["Presence of one page, as JSON", size(roomLimits.stateBytesMax)],
    ["Presence of all of a member's pages for one document", size(roomLimits.memberBytesMax)],
    ["Members with which a daemon exchanges a document's presence", count(roomLimits.membersMax)],
    ["The presence of a silent member vanishes after", time(roomLimits.expiryMs)],
  ],
  "Web UI": [
    ["Sessions of a node", count(sessionsMax)],
    ["Start of a text file that **Compare** shows", size(folderLimits.comparedBytesMax)],
    ["Files in a folder's **Recent changes**", count(folderLimits.recentChangesMax)],
  ],
  Network: [
    ["A ticket is valid for", time(ticketMs), "invite --expires"],
    ["Addresses in a ticket", count(limits.ticketAddressesMax)],
    ["Tags of a member", count(limits.tagsMax)],
    ["Connections that a member relays", count(netLimits.relayedConnectionsMax)],
    ["Lookups of one member", rate(netLimits.searchesPerPeer)],
    ["Immediate dials by commands that name a member", rate(netLimits.userRetriesPerPeer)],
    ["Immediate dials by other commands", rate(netLimits.userRetryRounds)],
    ["Absent members that such a command dials", count(netLimits.userRetryPeersMax)],
    ["A password that a proxy has refused is sent again after", time(netLimits.proxyRefusedMs)],
    ["Members that a node meets on the public DHT", count(2 * dhtLimits.partnersPerSide)],
    [
      "Newest open tickets of a member that work on the public DHT",
      count(dhtLimits.invitationsMax),
    ],
    ["Longest pause between calls on the public DHT", time(dhtLimits.callPauseMsMax)],
    ["Recent batches whose arrival `trace` can show", count(stateLimits.recentBatches)],
    ["Members that `trace` asks", count(traceLimits.membersMax)],
    ["`trace` waits for connected members for", time(traceLimits.answersMs)],
    ["`status --all` waits for connected members for", time(healthLimits.askMs), "--timeout"],
    ["Longest wait of `status --all`", time(healthLimits.askMsMax)],
    [
      "Extra time if `trace` or `status --all` must dial members",
      `${time(dialTimes.firstMs)} to ${time(dialTimes.allMsMax)}`,
    ],
    ["Interval between probes of a member", time(limits.probeIntervalMs)],
    ["The same interval on battery", time(limits.probeIntervalOnBatteryMs)],
  ],
  "Sync and rollbacks": [
    [
      "`sync` gives up after this long without progress",
      time(durabilityLimits.stalledMs),
      "--timeout",
    ],
    ["`--copies` asks one more member after", time(copyPatienceMs)],
    ["The check before this node's data is removed takes", time(durabilityLimits.checkMs)],
    ["Connected members may differ without progress for", time(stuckMsMax)],
    ["A file is assumed to be on disk once its age is", time(folderLimits.writeBackMs)],
    ["Pause after which a node first takes a new writer id", time(stateLimits.longPauseMs)],
    [
      "A rollback is checked against the members that were met within",
      time(stateLimits.rollbackWitnessMs),
    ],
    [
      "Starts after which a forgotten version of a file is no longer recognized",
      count(folderLimits.blindSpotsMax),
    ],
    ["`status` reports a rollback for", time(rollbackShownMs)],
    ["Keys and files that this report names", count(rollbackNamesMax)],
  ],
  "Disk space and storage": [
    ["Free disk space that writes need", size(limits.storeHeadroomBytes)],
    ["Free disk space that deletions need", size(freeingSpace.leavesBytes)],
    ["Free disk space that handing copies over needs", size(followingMembers.leavesBytes)],
    [
      "Unused space at which a store shrinks",
      `${size(hostLimits.vacuumFreeBytesMin)} and ${hostLimits.vacuumFreeShareMin * 100}% of the store`,
    ],
    ["A store is verified at each start if it is smaller than", size(stopRecordBytesMin)],
    ["A larger store is verified in the background every", time(verifyIntervalMs)],
    ["A start verifies it if its last verification is older than", time(verifiedMs)],
    ["Entries of a namespace that `usage` counts exactly", count(usageLimits.exactRowsMax)],
    ["History that `usage` counts exactly", size(usageLimits.exactHistoryBytesMax)],
    ["Largest folder that `usage` measures exactly, in files", count(folderLimits.batchPaths)],
    ["In a larger folder, `usage` takes the last known size of files up to", size(knownBytesMax)],
    ["Public namespaces that `usage` lists by name", count(usageLimits.namespacesMax)],
  ],
};

export function limitsPage(): string {
  const cells = ([name, value, changedBy]: Row): string[] => [
    name,
    changedBy === undefined ? value : `${value} (${code(changedBy)})`,
  ];
  return [
    "# Limits and periods",
    "A size or a count is a maximum, unless its row says otherwise. A value that is followed by a [setting](settings.md), an option or a " +
      "command is a default, which you can change there.",
    ...Object.entries(areas).flatMap(([heading, rows]) => [
      `## ${heading}`,
      table(["What", "Value"], rows.map(cells)),
    ]),
  ].join("\n\n");
}

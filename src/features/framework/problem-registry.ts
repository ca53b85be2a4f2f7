/**
 * Every problem that a built-in feature can report. `npm run reference` turns this into
 * docs/reference/problems.md. Scripts and alerts match on the codes, so a code is never renamed.
 */

type ProblemDescription = {
  /** With `either`, the meaning says when the problem is an error. */
  readonly severity: "error" | "warning" | "either";
  /** The meaning and the fix are Markdown. A reported problem has more specific texts. */
  readonly meaning: string;
  readonly fix: string;
  /**
   * The codes of the errors that bring this problem about, and hide it while they stand. A problem that tells of lost or damaged data
   * follows from nothing, since it outlasts its cause.
   */
  readonly follows?: readonly string[];
};

/** The errors of a node that exchanges nothing with any member. */
const cutOff = ["NOT_ADMITTED", "NODE_ALONE", "MEMBER_INCOMPATIBLE"] as const;
/** The errors of a node that is connected, but cannot take what members send. */
const cannotSync = [
  "NOT_ADMITTED",
  "STORE_READ_ONLY",
  "CLOCK_WRONG",
  "NODE_RUNS_TWICE",
  "SYNC_STALLED",
] as const;

const stopDuplicate =
  "Stop the duplicate, and let that machine join with a ticket and an empty data directory.";
const exportAndPurge =
  "Save the copy with `coterie export`, then delete it with `coterie namespace purge`. `coterie status` shows the arguments.";
const raiseKeeperQuota =
  "make sure that the disk has room, and run `coterie config set keeper.quota SIZE`, then `coterie config reload`.";
const repairFile =
  "Repair or remove the file that the message names. The daemon then loads it without a restart.";

export const problemRegistry = {
  CLOCK_WRONG: {
    severity: "either",
    meaning:
      "This node's clock differs from its neighbours' clocks. More than a minute is an error.",
    fix: "Turn on time synchronization on the machine whose clock is wrong.",
  },
  COUNCIL_FULL: {
    severity: "warning",
    meaning: "A council has 10,000 registers and leases, and refuses new ones.",
    fix: "Delete registers with `coterie cas del`, and start all voters, so that they can free the deleted ones.",
  },
  COUNCIL_LACKS_VOTERS: {
    severity: "either",
    meaning:
      "A voter of a council was removed from the network, restored or moved, or a change of the voters is not complete. It is an error if the council cannot decide.",
    fix: "Start the missing voters, or choose the voters again with `coterie council voters`. If a majority is lost, use `coterie council recover`.",
    follows: cutOff,
  },
  COUNCIL_ROLLED_BACK: {
    severity: "error",
    meaning:
      "A voter was rolled back, as to a disk snapshot, and kept its vote until another member noticed. Decisions may be lost, and fencing tokens may have been repeated.",
    fix: "Check the values with `coterie cas ls`, and what ran under leases. Then choose the voters again with `coterie council voters`.",
  },
  FILES_LOST: {
    severity: "error",
    meaning:
      "Files of the data directory were deleted, moved or replaced under the running daemon.",
    fix: "Put them back. If the daemon has stopped, run `coterie up`.",
  },
  DATA_DIR_UNREADABLE: {
    severity: "warning",
    meaning: "The daemon cannot examine its data directory.",
    fix: "Check that its disk is mounted, and works.",
  },
  DATA_FILE_DAMAGED: {
    severity: "error",
    meaning:
      "The disk has damaged a file with this node's settings, keys or lists. Backups fail, and the next start does not use the file.",
    fix: "Check the disk. Then replace the file from a backup, or correct it in an editor and save it.",
  },
  DISK_NEARLY_FULL: {
    severity: "warning",
    meaning: "The disk of the data directory has less than 64 MiB free.",
    fix: "Free space before the node has to refuse writes.",
    follows: ["STORE_READ_ONLY"],
  },
  DOCUMENT_FILLING: {
    severity: "warning",
    meaning:
      "A document keeps all its edits, and has 50,000 entries or is a quarter full. A full one can be read, but not edited.",
    fix: "Continue in a new document: `coterie doc export KEY -o FILE`, then `coterie doc edit NEW-KEY FILE`.",
  },
  ENTRIES_HELD_BACK: {
    severity: "warning",
    meaning: "Some writes are dated in the future, so this node has not applied them yet.",
    fix: "Check the clocks of all members.",
    follows: ["CLOCK_WRONG"],
  },
  ENTRIES_MISSING: {
    severity: "warning",
    meaning: "Some entries have repeatedly failed to sync.",
    fix: "Look for errors in `coterie logs --level warn`.",
    follows: cannotSync,
  },
  FAULTS_ACTIVE: {
    severity: "warning",
    meaning: "Injected faults block or impair connections of this node.",
    fix: "In a testnet, run `coterie testnet heal --all`. Otherwise, restart the daemon.",
  },
  FAULTS_ENABLED: {
    severity: "warning",
    meaning:
      "The daemon accepts requests to inject faults, as in a testnet. Only JSON and the metrics list this as a problem.",
    fix: "Unless this is a test, start it without `--enable-faults`.",
  },
  FILES_OVER_QUOTA: {
    severity: "warning",
    meaning: "Files exceed `files.quota`, and this node cannot hand over enough replicas.",
    fix: "Start a member with room, see what to remove with `coterie usage`, or raise `files.quota`.",
  },
  FILES_QUOTA: {
    severity: "warning",
    meaning: "The setting `files.quota` leaves no room for a share that this node should keep.",
    fix: "See what to remove with `coterie usage`, or raise `files.quota`.",
  },
  FIRST_SYNC_PENDING: {
    severity: "warning",
    meaning:
      "This node has joined, but has not received all of the network's state yet. Reads wait for it, and then fail.",
    fix: "Run it while another member is online, and wait with `coterie sync`.",
    follows: [...cutOff, "STORE_READ_ONLY"],
  },
  FOLDERS_UNREADABLE: {
    severity: "error",
    meaning: "The file that lists this node's folders cannot be read.",
    fix: repairFile,
  },
  FOLDER_CONFLICTS: {
    severity: "warning",
    meaning: "Members made concurrent changes to a file that could not be merged.",
    fix: "List the files with `coterie folder conflicts NAME`. Take what you need from each conflict copy, then delete it.",
  },
  FOLDER_DAMAGED: {
    severity: "error",
    meaning:
      "The disk has damaged files of a folder, or cannot read them. They are not sent, and do not count as copies.",
    fix: "Start a member that has intact copies, and run `coterie folder verify NAME --repair`. If none has, `coterie folder keep FILE` accepts a file as it is.",
  },
  FOLDER_DATABASE: {
    severity: "warning",
    meaning:
      "An SQLite database in a folder is open, or a crash has left its log. It is neither sent nor replaced meanwhile.",
    fix: "Close its program. After a crash, open and close the database once. If it is always open, ignore it and synchronize an export.",
  },
  FOLDER_DELETIONS_HELD: {
    severity: "warning",
    meaning:
      "Most of a folder's files were deleted or destroyed here, and that change has not been sent.",
    fix: "Get the files back with `coterie folder restore DIRECTORY`, or send the change with `coterie folder confirm NAME --deletions`.",
  },
  FOLDER_DISK_FULL: {
    severity: "error",
    meaning: "Files cannot be written because the folder's disk is full.",
    fix: "Free space on that disk. The daemon retries every minute.",
  },
  FOLDER_FILLING: {
    severity: "warning",
    meaning: "This node has not yet received the folder's complete list of files.",
    fix: "Keep a writer of the folder online until the list has arrived.",
    follows: [...cutOff, "STORE_READ_ONLY"],
  },
  FOLDER_HISTORY_EVICTED: {
    severity: "warning",
    meaning:
      "A deleted file has left this machine's history before its 30 days were over, because the disk was nearly full.",
    fix: "If you need it, free some space and run `coterie folder restore PATH` while another member has it. `coterie dismiss NAME` clears the notice.",
  },
  FOLDER_IGNORED_RECEIVED: {
    severity: "warning",
    meaning: "A file came from another member, but is ignored now, and so no longer updated here.",
    fix: "Include it again with a `!` line in `.coterieignore`. `coterie dismiss NAME` clears the notice.",
  },
  FOLDER_IGNORED_SENT: {
    severity: "warning",
    meaning: "A file is ignored now, but was sent before, so other members may have it.",
    fix: "`coterie folder withdraw PATH` removes their copies. `coterie dismiss NAME` clears the notice and leaves them.",
  },
  FOLDER_LEFT_BEHIND: {
    severity: "warning",
    meaning:
      "Another member has renamed or deleted a directory, but it stays here because it has a `.git`.",
    fix: "Move the `.git` to the new name, or delete it. `coterie dismiss NAME` clears the notice.",
  },
  FOLDER_PATHS_FAILING: {
    severity: "warning",
    meaning: "Some paths cannot be synchronized. The rest of the folder is unaffected.",
    fix: "`coterie folder status NAME` gives the reason for each path.",
  },
  FOLDER_PATHS_UNCONFIRMED: {
    severity: "warning",
    meaning:
      "Files that used to be ignored no longer are, or another member has withdrawn them. They wait for your consent to be sent.",
    fix: "Ignore them again, or run `coterie folder confirm NAME --unignored`.",
  },
  FOLDER_PATTERN_MISTAKEN: {
    severity: "warning",
    meaning:
      "An ignore pattern seems mistaken. Unless it is an exception, its corrected form applies too.",
    fix: "Rewrite the pattern as `coterie folder status NAME` suggests.",
  },
  FOLDER_PAUSED: {
    severity: "warning",
    meaning: "A folder was paused on this machine.",
    fix: "Run `coterie folder resume NAME`.",
  },
  FOLDER_QUOTA: {
    severity: "error",
    meaning: "Changes cannot be sent because the folder's list of files has used up its quota.",
    fix: "Deleted paths count too. Have a manager run `coterie folder compact NAME`, or `coterie namespace quota @NAME SIZE`.",
  },
  FOLDER_STOPPED: {
    severity: "error",
    meaning:
      "A folder cannot sync, for example because its disk is not mounted or its ignore file is unreadable.",
    fix: "Remove the cause that `coterie folder status NAME` shows. If the directory was restored or replaced, run `coterie folder confirm NAME --rejoin`.",
    follows: ["NOT_ADMITTED", "STORE_READ_ONLY"],
  },
  FOLDER_SUSPECT_CHANGE: {
    severity: "warning",
    meaning:
      "A file's bytes changed but its size and time did not. That may be damage, so history keeps the earlier version.",
    fix: "Open the file. If it is damaged, restore it as `coterie folder status NAME --all` shows. Otherwise run `coterie dismiss NAME`.",
  },
  FOLDER_UNWATCHED: {
    severity: "warning",
    meaning:
      "The system does not report changes in a folder, so they take up to a minute to be noticed.",
    fix: "Keep the folder on a local disk. If it is on one, raise the system's limit on watches, or ignore large directories.",
  },
  FOLDER_UNWRITABLE: {
    severity: "error",
    meaning: "The daemon cannot write some files of a folder.",
    fix: "Check the disk and the directory's permissions.",
  },
  FORWARD_UNUSABLE: {
    severity: "warning",
    meaning:
      "A forward of this node leads to no provider that works. The provider may be away, refuse this member or have no running program, or the name may be ambiguous. If all providers have failed, `MEMBER_FAILED` hides it.",
    fix: "Follow the advice of `coterie service status NAME`, or remove the forward.",
    follows: cutOff,
  },
  GOSSIP_BROKEN: {
    severity: "either",
    meaning:
      "A neighbour exchanges no gossip with this node, so events can be lost and writes arrive late. It is an error if gossip works with no neighbour.",
    fix: "Upgrade that member if it is older. Otherwise run `coterie restart` there, and then here.",
    follows: ["NOT_ADMITTED"],
  },
  HOOKS_UNREADABLE: {
    severity: "warning",
    meaning: "The file that lists this node's hooks cannot be read.",
    fix: repairFile,
  },
  HOOK_FAILING: {
    severity: "warning",
    meaning: "A hook's command is failing, or the hook cannot read its namespace.",
    fix: "Run the command by hand, or read its output in `coterie logs`. For a namespace, `coterie status` says what is missing.",
  },
  HOOK_MISSED_EVENTS: {
    severity: "warning",
    meaning:
      "Messages of a topic reached this node, but not its hook: the hook's queue was full, or the daemon stopped first. Or a `change` hook fell so far behind that deletions were no longer recorded.",
    fix: "Make the command faster, or add the hook again with `--batch`. For `change`, compare its results with the keys. `coterie dismiss` clears the warning.",
  },
  INVARIANT_VIOLATED: {
    severity: "error",
    meaning:
      "A safety check found a bug in Coterie, and stopped an operation before it erased or confirmed anything. Other work continues.",
    fix: "Report the message with the output of `coterie logs`. `coterie restart` clears the problem.",
  },
  JOBS_UNAVAILABLE: {
    severity: "warning",
    meaning:
      "This machine is lent for jobs but cannot run them, for example because it has no sandbox.",
    fix: "`coterie lend` shows the details.",
  },
  KEEPER_DAMAGED: {
    severity: "warning",
    meaning:
      "A keeper has lost or damaged part of a sealed copy. Writers send that part again if they have it, but the warning stays until the copy is verified or the warning is dismissed.",
    fix: "Check the keeper's disk. Run `coterie keeper verify NAME` on a writer that has all the data, and on each machine that warns. If no writer has a file that it names, give that up with `coterie folder keep PATH`. If a part of the list of changes cannot be read, see the [guide](../guides/keepers.md#if-the-copy-is-damaged).",
  },
  KEEPER_HISTORY_CUT: {
    severity: "warning",
    meaning:
      "A keeper has dropped earlier versions of a folder's files to make room for current ones.",
    fix: "Give the keeper room for twice what it stores, or shorten the history with `coterie keeper add NAME MEMBER --history TIME`.",
  },
  KEEPER_FORMER_WRITER: {
    severity: "warning",
    meaning:
      "A keeper has unread changes by a member that may no longer write. They may be a thief's, so nothing is exchanged with that keeper.",
    fix: "If you trust the changes, take them with `coterie keeper recover NAME` on a writer. Otherwise have a manager run `coterie keeper rm NAME MEMBER`, and add the keeper again.",
  },
  KEEPER_FULL: {
    severity: "warning",
    meaning:
      "A keeper has no room for some of this node's changes. Its quota is 0 by default. It keeps what it has, and still takes deletions.",
    fix: `On the keeper, ${raiseKeeperQuota}`,
  },
  KEEPER_LATER_FORMAT: {
    severity: "warning",
    meaning:
      "A later version of Coterie has written a keeper's copy, so this node can neither read nor extend it.",
    fix: "Upgrade Coterie on this machine.",
  },
  KEEPER_NOT_RECOVERED: {
    severity: "warning",
    meaning:
      "`coterie keeper recover` could not read one of the keepers, which may have the latest changes. `sync` fails meanwhile.",
    fix: "Start that keeper, and run `coterie keeper recover NAME --root-key` again. If it is lost for good, run `coterie keeper rm NAME MEMBER`.",
  },
  KEEPER_NOT_SEALED: {
    severity: "warning",
    meaning:
      "This node got access after a keeper's copy was sealed, and no writer has sealed it again yet.",
    fix: "Start a member that writes to it. If all are lost, run `coterie keeper recover NAME --root-key`.",
  },
  KEEPER_ROLLED_BACK: {
    severity: "warning",
    meaning:
      "A keeper's copy went back to an earlier state, as after a restore of its disk. Writers send the rest again, but the warning stays until the copy is verified or the warning is dismissed.",
    fix: "Find out what happened on the keeper, then run `coterie keeper verify NAME` on this machine.",
  },
  KEEPER_TOO_MANY_READERS: {
    severity: "warning",
    meaning:
      "More than 64 members have access to a folder or namespace, so its changes cannot be sealed for a keeper.",
    fix: "Have a manager give access to fewer members, with `coterie namespace deny` and `coterie namespace allow`.",
  },
  MEMBER_FAILED: {
    severity: "warning",
    meaning: "A member vanished without announcing that it was going offline.",
    fix: "Start it, or check its network. If it is gone for good, run `coterie members remove NAME`.",
    follows: ["NOT_ADMITTED"],
  },
  MEMBER_INCOMPATIBLE: {
    severity: "either",
    meaning:
      "A member runs a release before 0.9.0, or another that cannot work with this node's. Both keep their data, and merge it after the upgrade. It is an error if no member is connected.",
    fix: "Install this node's version on that member, and restart its daemon. Do not remove it, or let it join again.",
  },
  MEMBER_OUT_OF_SYNC: {
    severity: "either",
    meaning:
      "A live member's state has differed from this node's for at least 10 seconds. It is an error if they are connected, and have made no progress for a minute.",
    fix: "Run `coterie doctor` on both machines. Look for a full disk, a wrong clock or a used-up quota.",
    follows: [...cannotSync, "NODE_OUT_OF_SYNC"],
  },
  MEMBER_REJECTS: {
    severity: "warning",
    meaning:
      "A member rejects this node's connections. It may have reached `network.connectionsMax`, or banned this node.",
    fix: "Run `coterie doctor` on that member.",
    follows: ["NOT_ADMITTED"],
  },
  MEMBER_RUNS_TWICE: {
    severity: "warning",
    meaning: "Two daemons are running with copies of one member's data directory.",
    fix: stopDuplicate,
  },
  MEMBER_SEES_DUPLICATE: {
    severity: "warning",
    meaning: "A member reports a second daemon with this node's identity.",
    fix: stopDuplicate,
  },
  MEMBER_SUSPECT: {
    severity: "warning",
    meaning: "A member has stopped answering probes.",
    fix: "Wait a few seconds. It will either answer or be marked as failed.",
    follows: ["NOT_ADMITTED"],
  },
  MEMBER_UNREACHABLE: {
    severity: "error",
    meaning: "A member is alive, but this node cannot reach it directly or through a relay.",
    fix: "Open the peer port on either machine, or on a member that both can reach. `coterie ping NAME` lists the paths that failed.",
    follows: ["NOT_ADMITTED"],
  },
  NAMESPACE_ACCESS_LOST: {
    severity: "warning",
    meaning: "This node has lost access to a namespace, but still has its old copy.",
    fix: exportAndPurge,
    follows: ["NOT_ADMITTED"],
  },
  NAMESPACE_DIFFERS: {
    severity: "warning",
    meaning:
      "This node's copy has differed from a neighbour's for longer than replication should take.",
    fix: "Run `coterie doctor` on both machines.",
    follows: cannotSync,
  },
  NAMESPACE_INCOMPLETE: {
    severity: "warning",
    meaning: "This node has not yet received a complete copy of a namespace.",
    fix: "Bring a writer with a complete copy online.",
    follows: [...cutOff, "STORE_READ_ONLY"],
  },
  NAMESPACE_LACKS_COPIES: {
    severity: "warning",
    meaning: "A sharded namespace has fewer copies online than it should.",
    fix: "Start its missing holders, or give more members write access.",
    follows: cutOff,
  },
  NAMESPACE_LIMIT: {
    severity: "warning",
    meaning: "The number of public namespaces is near or at its limit.",
    fix: "Delete all keys of a namespace that you no longer need.",
  },
  NAMESPACE_NAME_SHARED: {
    severity: "warning",
    meaning: "Separate namespaces or folders were created with the same name.",
    fix: "Move the data into one of them. `coterie status` lists the steps.",
  },
  NAMESPACE_NEARLY_FULL: {
    severity: "warning",
    meaning:
      "A namespace or folder uses at least 90% of its quota, or its deletions leave little room.",
    fix: "See what takes the space with `coterie usage`, or have a manager run `coterie namespace quota @NAME SIZE`.",
  },
  NAMESPACE_OUT_OF_SYNC: {
    severity: "error",
    meaning:
      "For over a minute, reconciliation has brought this node's copy no closer to a connected holder's.",
    fix: "Run `coterie doctor` on both machines.",
    follows: cannotSync,
  },
  NAMESPACE_POLICY_MISSING: {
    severity: "warning",
    meaning: "This node has a copy of a namespace, but not its access rules.",
    fix: "Connect the node to another member, which will send the rules.",
    follows: cutOff,
  },
  NAMESPACE_REMOVED: {
    severity: "warning",
    meaning:
      "A manager removed a namespace, but this node still has its copy, usually because of writes that the manager may not have seen.",
    fix: "Restore the copy with `coterie namespace undo`, or delete it with `coterie namespace purge --force`. The message gives its name.",
  },
  NAMESPACE_SET_ASIDE: {
    severity: "warning",
    meaning:
      "A copy was set aside because it contains writes that the namespace's writers refused.",
    fix: exportAndPurge,
  },
  NAMESPACE_UNAVAILABLE: {
    severity: "error",
    meaning: "No member with a copy of a sharded namespace is online.",
    fix: "Start a member that holds a copy. If all are gone for good, a manager runs `coterie namespace rm`.",
    follows: cutOff,
  },
  NAMESPACE_UNREADABLE: {
    severity: "error",
    meaning:
      "This node's copy of a namespace or folder cannot be opened: its files are unreadable, or the disk is full.",
    fix: "Make the path that the message names readable, or free disk space. The daemon then opens the copy without a restart.",
    follows: ["STORE_READ_ONLY"],
  },
  NAMESPACE_UNSHARDED: {
    severity: "warning",
    meaning: "A namespace is no longer sharded, because its creator is not a member any more.",
    fix: "Have a manager run `coterie namespace copies @NAME COUNT`.",
  },
  NAMESPACE_WITHOUT_WRITER: {
    severity: "warning",
    meaning: "No member with write access has a complete copy.",
    fix: "Have a manager run `coterie namespace recover @NAME MEMBER`. For a sharded namespace, follow the fix that `status` shows.",
  },
  NODE_ALONE: {
    severity: "error",
    meaning: "Other members should be online, but none is connected to this node.",
    fix: "Check the network and firewalls. `coterie doctor` has the details.",
    follows: ["NOT_ADMITTED"],
  },
  NODE_OUTDATED: {
    severity: "warning",
    meaning:
      "This node has not been in sync with a member for half the grace period, or since a repair. It may show values that others have deleted.",
    fix: "Run it while another member is online.",
  },
  NODE_OUT_OF_SYNC: {
    severity: "error",
    meaning: "This node's state has differed from that of all its neighbours for over two minutes.",
    fix: "Look for errors in `coterie logs --level warn`.",
    follows: cannotSync,
  },
  NODE_RUNS_TWICE: {
    severity: "error",
    meaning: "Another daemon is running with a copy of this node's data directory.",
    fix: stopDuplicate,
  },
  NOT_ADMITTED: {
    severity: "error",
    meaning: "The network has not admitted this node, or has removed it.",
    fix: "If the node is joining, bring an admin online. Otherwise follow the message, which says why it was refused.",
  },
  PLUGIN_FAULTY: {
    severity: "either",
    meaning:
      "A callback of a plugin threw, timed out, or returned something invalid, which is left out. It is an error if that callback is `problems()`.",
    fix: "Repair the plugin that the message names, or remove it from the setting `plugins`. Then restart the daemon.",
  },
  PORT_UNAVAILABLE: {
    severity: "warning",
    meaning: "The daemon cannot listen on the port of `metrics.listen` or `web.listen`.",
    fix: "Free the port, or change the setting and restart the daemon.",
  },
  PROTECTION_ENDED: {
    severity: "warning",
    meaning:
      "Another member removed a folder, namespace or share of this node, or made a folder read-only here.",
    fix: "Share the data again if you need it on other machines, or clear the notice with `coterie dismiss NAME`.",
  },
  PUBLIC_DHT_MEMBER_ABSENT: {
    severity: "warning",
    meaning:
      "A member was not found on the public DHT. It has failed, or may not have heard of this node yet.",
    fix: "Start it with `network.publicDht` on, and run `coterie doctor` there. If it was off when this node joined, have it online together with a member that knows both.",
  },
  PUBLIC_DHT_PAUSED: {
    severity: "warning",
    meaning: "The public DHT is paused, since the connection is metered.",
    fix: "To use it anyway, set `network.cost` to `free`.",
  },
  PUBLIC_DHT_PUNCH_FAILED: {
    severity: "warning",
    meaning: "A member answers through the public DHT, but hole punching has failed.",
    fix: "On one LAN, open the peer port on either machine. Otherwise, if this lasts, add a member that both machines can reach.",
  },
  PUBLIC_DHT_SYMMETRIC_NATS: {
    severity: "warning",
    meaning:
      "This node and a member are both behind symmetric NATs, which hole punching cannot pass.",
    fix: "Move one to another network, or add a member that both machines can reach.",
  },
  PUBLIC_DHT_UNAVAILABLE: {
    severity: "warning",
    meaning:
      "`network.publicDht` is on, but the `hyperdht` package is missing, does not support this platform, or has crashed.",
    fix: "Run `coterie public-dht install`, or unset `network.publicDht`.",
  },
  PUBLIC_DHT_UNREACHABLE: {
    severity: "warning",
    meaning:
      "No node of the public DHT answers: this machine is offline, UDP is blocked, or the bootstrap nodes are down.",
    fix: "Allow outgoing UDP and check `network.publicDhtBootstrap`, or add a member that both machines can reach.",
  },
  RESTART_NEEDED: {
    severity: "warning",
    meaning:
      "Another version or build is installed, or a program or Node that the daemon or its autostart entry names was moved or removed. The daemon keeps running the version that it started with.",
    fix: "Run `coterie restart`. If the program has moved, run `coterie down`, and then `coterie autostart on` if you use autostart, or else `coterie up --detach`. For a node inside another program, restart that program.",
  },
  SCHEDULES_UNREADABLE: {
    severity: "warning",
    meaning: "The file that lists this node's schedules cannot be read.",
    fix: repairFile,
  },
  SCHEDULE_FAILING: {
    severity: "warning",
    meaning: "A schedule has a problem, such as a failed run on any machine.",
    fix: "Read the command's output in `coterie logs` on the machine that ran it.",
  },
  SEALED_COPY_DAMAGED: {
    severity: "warning",
    meaning:
      "This node is a keeper, and has found part of a sealed copy missing or damaged. The next writer that has the data repairs it.",
    fix: "Check this disk, then run `coterie keeper verify NAME` on a writer that has all the data.",
  },
  SEALED_QUOTA_FULL: {
    severity: "error",
    meaning:
      "This node is a keeper, and its quota or its disk has no room for what members would send. It evicts nothing.",
    fix: `On this machine, ${raiseKeeperQuota}`,
  },
  SEALED_QUOTA_UNSET: {
    severity: "warning",
    meaning: "This node was made a keeper, but its `keeper.quota` is 0, which is the default.",
    fix: `On this machine, ${raiseKeeperQuota}`,
  },
  SERVICE_UNAVAILABLE: {
    severity: "warning",
    meaning: "A saved service, a forward or the gateway could not be started.",
    fix: "Free the port that the message names, or repair the file.",
  },
  SERVICE_UNHEALTHY: {
    severity: "warning",
    meaning:
      "A service that this node exposes fails its health check, or its program did not accept a connection. The message says which.",
    fix: "Start or repair its program. If the program works, adjust the check with the command that `coterie status` prints.",
  },
  SHARES_UNAVAILABLE: {
    severity: "error",
    meaning: "The daemon could not open its storage for shared files.",
    fix: "Remove the cause that the message names. Shares then start without a restart.",
    follows: ["STORE_READ_ONLY"],
  },
  SHARE_AWAITS_REPAIR: {
    severity: "warning",
    meaning:
      "This node's copy of a share is damaged, and will be fetched again unless the connection is metered.",
    fix: "Check the other shares with `coterie share verify`.",
  },
  SHARE_DAMAGED: {
    severity: "error",
    meaning: "This node's copy of a share is damaged, and could not be repaired.",
    fix: "Check the disk. Then start a member that has a copy, add the original again, or remove or unpin the share.",
  },
  SHARE_FETCH_FAILED: {
    severity: "warning",
    meaning: "This node could not fetch a share that it should keep.",
    fix: "`coterie share diag NAME` says why.",
    follows: cutOff,
  },
  SHARE_LACKS_COPIES: {
    severity: "warning",
    meaning: "A share has fewer reachable copies than its minimum.",
    fix: "Start more members, or make room for a copy on those that are running.",
    follows: cutOff,
  },
  SHARE_PIN_OUTDATED: {
    severity: "warning",
    meaning: "A share was updated after this node pinned it by name.",
    fix: "Follow it with `coterie share pin NAME --follow`, keep the version with `coterie share pin CID`, or unpin it.",
  },
  SHARE_PIN_STALLED: {
    severity: "warning",
    meaning:
      "This node cannot fetch the update of a followed pin, or the content of a restored one, or cannot read `pins.json`.",
    fix: "Start a member that has it, raise `files.quota` if that is full, or unpin it. Repair or delete an invalid file.",
  },
  SHARE_UNREACHABLE: {
    severity: "error",
    meaning: "No reachable member has a copy of a share.",
    fix: "Start a member that has a copy.",
    follows: cutOff,
  },
  SHARE_UNWRITABLE: {
    severity: "error",
    meaning:
      "A share cannot be stored because the disk of the data directory is full or not writable.",
    fix: "Free space, or make the disk writable.",
    follows: ["STORE_READ_ONLY"],
  },
  SHARE_UPDATE_PENDING: {
    severity: "warning",
    meaning: "The latest version of a share lacks copies, so members keep an earlier one.",
    fix: "Start the member that updated it, or raise `files.quota` on the holders. `coterie share status NAME` names the version that can be read.",
    follows: cutOff,
  },
  STATE_QUOTA: {
    severity: "warning",
    meaning: "The public state, or one member's part of it, is near or over its quota.",
    fix: "See what takes the space with `coterie usage`, or raise `state.quota` on all nodes.",
  },
  STORE_READ_ONLY: {
    severity: "error",
    meaning: "Writes are refused because the disk of the data directory is full or read-only.",
    fix: "Free space, or make the disk writable. Writes resume automatically.",
  },
  STORE_REPAIRED: {
    severity: "warning",
    meaning: "The store was damaged, and the daemon has repaired it.",
    fix: "Check the disk, and whether anything is missing. `coterie dismiss repair` clears the warning, and keeps the damaged file.",
  },
  STREAMS_AT_LIMIT: {
    severity: "warning",
    meaning:
      "The API has 256 open streams, and refuses further watchers and followers. Backups, imports and transfers have 64 more.",
    fix: "End the watchers and followers that you do not need. A program may be opening streams without closing them.",
  },
  SYNC_STALLED: {
    severity: "error",
    meaning: "Connections to members open, but no state has got through for over 30 seconds.",
    fix: "Try a smaller MTU on the interface, since some VPNs drop large packets.",
    follows: ["NOT_ADMITTED", "STORE_READ_ONLY"],
  },
  TIMESTAMPS_AHEAD: {
    severity: "warning",
    meaning: "The timestamps of writes are more than a minute ahead of this node's clock.",
    fix: "Check the clocks of all members.",
    follows: ["CLOCK_WRONG"],
  },
  TOKENS_UNREADABLE: {
    severity: "warning",
    meaning: "The tokens of web applications cannot be read.",
    fix: "Repair or remove `tokens.json` in the data directory.",
  },
  UNTRUSTED_CAN_WRITE: {
    severity: "warning",
    meaning:
      "An untrusted member also has a grant without that mark, for example because an admin on a release before 0.8.0 replaced its tags. Members accept its writes to public namespaces.",
    fix: "Remove the member, run `coterie leave` on it, delete what that has kept, and let it join again with a ticket from `coterie invite --untrusted`.",
  },
  UNTRUSTED_HAS_DATA: {
    severity: "warning",
    meaning:
      "An untrusted member still has user data from 0.8.0. It erases its public keys once a trusted member has taken them. Or its `left/` has the key or data of a trusted member.",
    fix: "Start a trusted member. `coterie network erase-leftovers` on the untrusted one gives the keys up at once, and `coterie namespace purge` a private copy. Remove a former member with `coterie members remove`, and delete its directory.",
  },
  UNTRUSTED_RULE: {
    severity: "warning",
    meaning:
      "A rule for jobs or for a private namespace names an untrusted member, or one of its tags. It has no effect for that member.",
    fix: "Deny that member the namespace, or lend to other members.",
  },
  VALUES_DROPPED: {
    severity: "warning",
    meaning:
      "This node dropped old values because other members had deleted them, and saved a copy in `dropped/` in its data directory.",
    fix: "`coterie import FILE` brings its values back. `coterie dismiss dropped` clears the warning, and keeps the copy.",
  },
  WORK_ERASED: {
    severity: "warning",
    meaning:
      "Another member deleted or overwrote what this node wrote, and may not have seen it; or an import replaced values that were newer than its file. This node keeps that work until you decide.",
    fix: "Run the `undo` command that the message names, or give the work up with `coterie dismiss KEY`.",
  },
  WRITER_FORKED: {
    severity: "warning",
    meaning:
      "A member was rolled back or cloned, and wrote without knowing its own earlier writes. For 30 days, the warning names the keys and files that may have lost a change.",
    fix: "Check those keys and files, and make sure that only one copy of the member runs. `coterie dismiss MEMBER` then ends the warning on this node.",
  },
} as const satisfies Record<string, ProblemDescription>;

/** A plugin's own code follows from nothing. */
export function causesOf(code: string): readonly string[] {
  const descriptions: Readonly<Record<string, ProblemDescription>> = problemRegistry;
  return descriptions[code]?.follows ?? [];
}

type Registry = typeof problemRegistry;
type CodeOf<Severity> = {
  [Code in keyof Registry]: Registry[Code]["severity"] extends Severity | "either" ? Code : never;
}[keyof Registry];

export type WarningCode = CodeOf<"warning">;
export type FailureCode = CodeOf<"error">;

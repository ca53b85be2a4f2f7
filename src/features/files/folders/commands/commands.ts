import type { EventEmitter } from "node:events";
import { Option } from "commander";
import type { Command } from "../../../../cli/command.ts";
import { collectList, collectOption, parsePastTime } from "../../../../cli/options.ts";
import { spellingsOf } from "../../../../cli/verbs.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { confirm } from "./confirm-command.ts";
import { conflicts, explain, history, keep, restore } from "./file-commands.ts";
import { yesHelp } from "../../../safety/losses/farewell.ts";
import { add, compact, join, leave, setPaused } from "./membership-commands.ts";
import { ls, status } from "./status-commands.ts";
import { verify } from "./verify-command.ts";
import { withdraw } from "./withdraw-command.ts";

const whoHelp = "names of members, tag:KEY, tag:KEY=VALUE or all; separated by commas";

/** Removing a folder can mean two things, so the user has to choose. */
function refuseRemoval([verb = ""]: readonly string[]): void {
  if (!spellingsOf("rm").includes(verb)) return;
  throw new CoterieError("USAGE", `unknown command "folder ${verb}"`, {
    hint: "to stop synchronizing it here, run: coterie folder leave NAME; to remove it for all members, run: coterie namespace rm @NAME; both keep the files",
  });
}

export function folderCommands(folder: Command): void {
  // Commander's types omit that a command is an emitter.
  (folder as Command & EventEmitter).prependListener("command:*", refuseRemoval);
  folder.synonyms({
    check: "verify",
    create: "add",
    fsck: "verify",
    new: "add",
    list: "ls",
    rm: "leave",
    remove: "leave",
    undo: "restore",
    log: "history",
  });
  const ofFolder = (verb: string, summary: string): Command =>
    folder
      .command(verb)
      .summary(summary)
      .argument("[folder]", "its name or a path in it; by default the current or only one");
  const ofPath = (verb: string, summary: string): Command =>
    folder.command(verb).summary(summary).argument("<path>", "a path in a synchronized folder");
  folder
    .command("add")
    .summary("synchronize a directory as a new folder")
    .description(
      "Without --write and --read, every member may join and write, including future ones. Change access later with `coterie namespace allow` and `deny`.\n\nFiles that a .gitignore or .coterieignore in the directory names stay on their machine.",
    )
    .argument("<directory>", "an existing directory")
    .option("--name <name>", "the folder's name in the network (the directory's name)")
    .option("--write <who>", `who may write: ${whoHelp}`, collectList)
    .option("--read <who>", "who may only read", collectList)
    .option(
      "--merge <patterns>",
      "text files whose concurrent edits are merged (*.md,*.txt)",
      collectList,
    )
    .option("--no-gitignore", "also synchronize what .gitignore files name")
    .examples(
      "coterie folder add ~/notes",
      "coterie folder add ~/notes --write ann,tag:home --read bob",
    )
    .run(add);
  folder
    .command("join")
    .summary("keep a folder of the network in a directory on this machine")
    .description(
      "Files that are already there are sent to the others. Where one differs from the folder's, it is kept as a conflict copy.",
    )
    .argument("<name>", "as coterie folder ls shows it")
    .argument("<directory>", "created if it does not exist")
    .option("--only <path>", "synchronize only this path of the folder; repeatable", collectOption)
    .option("--receive-only", "never send changes that are made here")
    .option("-y, --yes", "do not ask if the directory has files")
    .examples("coterie folder join notes ~/notes")
    .run(join);
  folder
    .command("ls")
    .summary("list the folders of the network")
    .examples("coterie folder ls")
    .run(ls);
  ofFolder("status", "show progress, and the paths that are not in sync")
    .option(
      "--wait",
      "scan, and wait until nothing is left to do; the exit code is 5 if there are warnings",
    )
    .option("--all", "list every path that needs attention, and those that are never copied")
    .examples("coterie folder status", "coterie folder status notes --wait")
    .run(status);
  ofFolder("verify", "read every file, and list those that differ from their records")
    .description(
      "A file is damaged if its bytes have changed but its size and time have not. It is no longer sent or counted as a copy. The exit code is 1 if a file stays damaged or unreadable.",
    )
    .option("--repair", "fetch damaged files again; their present bytes go to history")
    .examples("coterie folder verify", "coterie folder verify photos --repair")
    .run(verify);
  ofFolder("conflicts", "list conflict copies, unresolved versions and merges")
    .examples("coterie folder conflicts notes")
    .run(conflicts);
  ofPath("explain", "show who changed a file, and why its version won")
    .examples("coterie folder explain ~/notes/plan.md")
    .run(explain);
  ofPath("history", "list the earlier versions of a file, or of those in a directory")
    .description(
      "Also lists a version that loses a conflict while its author is offline. `coterie folder restore --id` fetches it.",
    )
    .examples("coterie folder history ~/notes/plan.md")
    .run(history);
  ofPath("restore", "restore an earlier version, or deleted files")
    .description(
      "By default a file gets its previous version, and a directory its deleted files. What is replaced goes to history, and files that did not exist then stay.",
    )
    .option(
      "--at <when>",
      "as it was here at that time, such as 2h (ago) or 2026-12-24T18:00",
      parsePastTime,
    )
    .addOption(
      new Option("--id <id>", "a version that coterie folder history lists").conflicts("at"),
    )
    .examples("coterie folder restore ~/notes/plan.md", "coterie folder restore ~/notes --at 2h")
    .run(restore);
  ofPath("keep", "make this machine's version of a file replace all others")
    .description("For a version that no member can supply any more.")
    .examples("coterie folder keep ~/notes/plan.md")
    .run(keep);
  ofPath("withdraw", "remove a file that was sent before it was ignored from the other members")
    .description(
      "The file stays here. The others remove the versions that this machine wrote from their directories and histories, for good. A member that has changed the file, or had it before, keeps it.\n\nFor a directory that is not ignored, it takes the files in it that `coterie status` warns about. The exit code is 5 while a copy may remain; run it again to check.",
    )
    .option("-y, --yes", "do not ask")
    .examples("coterie folder withdraw ~/code/shop/.env")
    .run(withdraw);
  ofFolder("confirm", "approve what a folder is waiting for, such as a mass deletion")
    .description(
      "Without options, it approves everything. On a terminal, it first lists the paths and asks.",
    )
    .option("--deletions", "approve a mass deletion or truncation")
    .option("--unignored", "send the files that are no longer ignored")
    .option("--rejoin", "join again with what the directory has now")
    .option("-y, --yes", "do not ask")
    .examples("coterie folder confirm notes", "coterie folder confirm notes --deletions")
    .run(confirm);
  ofFolder("compact", "free the quota that deleted paths take")
    .description(
      "For the folder's managers. No file changes. The folder forgets what each deleted file contained.",
    )
    .examples("coterie folder compact notes")
    .run(compact);
  ofFolder("pause", "stop sending and receiving until it is resumed")
    .examples("coterie folder pause notes")
    .run((call, name: string | undefined) => setPaused(call, name, true));
  ofFolder("resume", "continue a paused folder")
    .examples("coterie folder resume notes")
    .run((call, name: string | undefined) => setPaused(call, name, false));
  ofFolder("leave", "stop synchronizing a folder; its files stay")
    .description(
      "The folder stays listed. To remove it for all members, use `coterie namespace rm @NAME`.",
    )
    .option("--force", "leave even if the others may lack its latest changes")
    .option("-y, --yes", yesHelp)
    .examples("coterie folder leave notes")
    .run(leave);
}

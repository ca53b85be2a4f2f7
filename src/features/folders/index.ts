/** Synchronized folders: directories that stay the same on several members. Design: docs/internals/folders.md. */
import type { FolderSummary } from "../../api/schema.ts";
import { plural } from "../../cli/format.ts";
import { apiOf, type DoctorCheckResult, type Feature, type Gauge } from "../feature.ts";
import { feature as files } from "../files/index.ts";
import { DiskThread } from "./disk/disk-thread.ts";
import { Folders } from "./folders.ts";
import { folderRoutes } from "./routes.ts";
import { summaryOf } from "./views.ts";

export type FoldersApi = { list(): FolderSummary[] };
type Warning = FolderSummary["warnings"][number];

export const feature: Feature<FoldersApi> = {
  name: "folders",
  needs: [files],
  async start(context) {
    const disks = new DiskThread(context.clock);
    const { hasher, rateLimiters } = apiOf(context, files);
    const folders = new Folders({ ...context, disks, hasher, rateLimiters });
    await folders.start();
    const list = (): FolderSummary[] => folders.list().map(summaryOf);
    return {
      api: { list },
      routes: folderRoutes(context, folders),
      status: () => {
        const all = list();
        return { list: all, problems: warningsOf(all, folders).map(({ message }) => message) };
      },
      checks: async () => checks(list(), folders),
      dataSets: () => folders.list().map((folder) => folder.dataSet()),
      gauges: () => gauges(list()),
      backupFiles: ["folders.json"],
      stop: async () => {
        await folders.stop();
        await disks.stop();
      },
    };
  },
};

function warningsOf(all: readonly FolderSummary[], { problem }: Folders): Warning[] {
  const ofFolders = all.flatMap(({ name, warnings }) =>
    warnings.map(({ message, hint }) => ({ message: `folder ${name}: ${message}`, hint })),
  );
  const hint = "repair or remove the file, and restart the daemon";
  return problem === undefined ? ofFolders : [{ message: problem, hint }, ...ofFolders];
}

function checks(all: readonly FolderSummary[], folders: Folders): DoctorCheckResult[] {
  const [name, warnings] = ["folders", warningsOf(all, folders)];
  if (warnings.length === 0 && all.length > 0) {
    return [{ name, verdict: "ok", detail: plural(all.length, "folder"), remedy: null }];
  }
  return warnings.map(({ message, hint }) => ({
    name,
    verdict: "warn",
    detail: message,
    remedy: hint,
  }));
}

/** Totals over all folders: the metrics endpoint is unauthenticated, so it must not expose folder names. */
function gauges(all: readonly FolderSummary[]): Gauge[] {
  const sum = (of: (folder: FolderSummary) => number): number =>
    all.reduce((total, folder) => total + of(folder), 0);
  return [
    {
      name: "coterie_folder_files",
      help: "Files in this node's synchronized folders.",
      value: sum((folder) => folder.files),
    },
    {
      name: "coterie_folder_download_bytes",
      help: "Bytes that synchronized folders still have to download.",
      value: sum((folder) => folder.downloadBytes),
    },
    {
      name: "coterie_folder_conflicts",
      help: "Conflict copies and unresolved versions in synchronized folders.",
      value: sum((folder) => folder.conflicts),
    },
    {
      name: "coterie_folder_warnings",
      help: "Warnings about synchronized folders, such as one that has stopped or has paths that are not in sync.",
      value: sum((folder) => folder.warnings.length),
    },
  ];
}

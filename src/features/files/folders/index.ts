/** Synchronized folders: directories that stay the same on several members. Design: docs/internals/folders.md. */
import type { FolderSummary } from "../../../api/schema.ts";
import { plural } from "../../../cli/format.ts";
import type { DataSet } from "../../../durability/data-set.ts";
import { because } from "../../../durability/reasons.ts";
import { strandedData } from "../../../durability/stranded-data.ts";
import type { KnownSizes } from "../../../host/disk/disk-meter.ts";
import { apiOf, type Feature, type Gauge } from "../../framework/feature.ts";
import { feature as transfer } from "../transfer/index.ts";
import { feature as notices } from "../../safety/notices/index.ts";
import { failure, messagesOf, type Problem } from "../../framework/problem.ts";
import { DiskThread } from "./disk/disk-thread.ts";
import { Folders } from "./folders.ts";
import { knownSizesOf } from "./own-space.ts";
import { namedProblemsOf } from "./problems.ts";
import { folderRoutes } from "./routes.ts";
import type { FolderList } from "./schema.ts";
import type { FolderContents, SealedSource, SealedViews } from "./sealed-copies.ts";
import { joinableNames, listOf, summaryOf } from "./views.ts";
import { serveWithdrawalChecks } from "./withdrawal-check.ts";

export type FoldersApi = {
  list(): FolderSummary[];
  /** Includes the folders that this node has not joined. */
  listAll(): Promise<FolderList>;
  /** `id` is that of the folder's namespace. */
  directories(): { readonly id: string; readonly name: string; readonly path: string }[];
  /** @internal */
  knownSizes(id: string): KnownSizes | undefined;
  /** @internal Undefined unless the folder runs. */
  contentsOf(id: string): FolderContents | undefined;
  /** @internal */
  useKeepers(source: SealedSource, views: SealedViews): void;
};

export const feature: Feature<FoldersApi> = {
  name: "folders",
  needs: [transfer, notices],
  async start(context) {
    const disks = new DiskThread();
    const { hasher, rateLimiters } = apiOf(context, transfer);
    let keepers: { readonly source: SealedSource; readonly views: SealedViews } | undefined;
    const folders = new Folders(
      {
        ...context,
        disks,
        hasher,
        rateLimiters,
        keepers: () => keepers?.source,
        sealedCopies: (scope) => keepers?.views(scope) ?? [],
      },
      apiOf(context, notices),
    );
    await folders.start();
    const stopServing = serveWithdrawalChecks(context, () => folders.list());
    const list = (): FolderSummary[] => folders.list().map(summaryOf);
    return {
      api: {
        list,
        listAll: () => listOf(context, folders),
        directories: () =>
          folders.list().map(({ name, settings: { id, path } }) => ({ id, name, path })),
        knownSizes: (id) => {
          const folder = folders.list().find(({ settings }) => settings.id === id);
          return folder && knownSizesOf(folder, context.clock);
        },
        contentsOf: (id) => folders.list().find(({ settings }) => settings.id === id)?.contents,
        useKeepers: (source, views) => void (keepers = { source, views }),
      },
      routes: folderRoutes(context, folders),
      problems: () => problemsOf(folders),
      status: () => ({
        list: list(),
        joinable: joinableNames(context),
        problems: messagesOf(problemsOf(folders)),
      }),
      examine: () => {
        const { length } = folders.list();
        return length === 0 ? {} : { passed: plural(length, "folder") };
      },
      dataSets: () => [...folders.list().map((folder) => folder.dataSet()), ...unlisted(folders)],
      gauges: () => gauges(list()),
      backupFiles: ["folders.json"],
      stop: async () => {
        stopServing();
        await folders.stop();
        await disks.stop();
      },
    };
  },
};

/** Without its list, the node cannot know what its directories hold, so nothing may confirm them. */
function unlisted({ problem }: Folders): DataSet[] {
  const names = { id: "folders.json", name: "folders.json", kind: "folder" };
  return problem === undefined ? [] : [strandedData(names, because("unlisted"))];
}

function problemsOf(folders: Folders): Problem[] {
  const all = folders.list().flatMap(namedProblemsOf);
  const fix = "repair or remove the file";
  return folders.problem === undefined
    ? all
    : [failure("FOLDERS_UNREADABLE", folders.problem, fix), ...all];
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

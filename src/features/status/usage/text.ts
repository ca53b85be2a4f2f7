/** The wording of the report, for the command line and the web page. */
import { humanBytes } from "../../../cli/format.ts";
import type { Group, Part, Quota, Usage } from "./schema.ts";

const kindTitles: Readonly<Record<Group["kind"], string>> = {
  state: "Public store, without its namespaces",
  namespace: "Namespace",
  private: "Private namespace",
  sharded: "Sharded namespace",
  setAside: "Set-aside copy",
  folder: "Folder",
  sealed: "Sealed copies",
  shares: "Shares",
  jobs: "Jobs",
  other: "Other",
};

export const placeNames: Readonly<Record<Part["place"], string>> = {
  data: "data directory",
  folder: "folder",
  lending: "folder for jobs",
};

export function groupTitle({ kind, name, bytes }: Group): string {
  return `${kindTitles[kind]}${name === null ? "" : ` ${name}`}: ${humanBytes(bytes)}`;
}

export function partTitle({ name, estimated }: Part): string {
  return estimated ? `${name} (estimated)` : name;
}

export function totalText({ totalBytes, places }: Usage): string {
  const shown = [
    `${humanBytes(places.data)} in the data directory`,
    ...(places.folder > 0 ? [`${humanBytes(places.folder)} in folders`] : []),
    ...(places.lending > 0 ? [`${humanBytes(places.lending)} in the folder for jobs`] : []),
  ];
  return `${humanBytes(totalBytes)} in total: ${shown.join(", ")}`;
}

/** Leaves out the quotas of which less than 1% is used, and groups that have nothing else. */
export function withoutIdleQuotas(groups: readonly Group[]): Group[] {
  const isInUse = ({ usedBytes, limitBytes }: Quota): boolean =>
    usedBytes > 0 && 100 * usedBytes >= limitBytes;
  return groups
    .map((group) => ({ ...group, quotas: group.quotas.filter(isInUse) }))
    .filter(({ parts, quotas }) => parts.length + quotas.length > 0);
}

export function quotaText({ usedBytes, limitBytes }: Quota): string {
  const share = limitBytes === 0 ? "" : ` (${Math.floor((100 * usedBytes) / limitBytes)}%)`;
  return `${humanBytes(usedBytes)} of ${humanBytes(limitBytes)}${share}`;
}

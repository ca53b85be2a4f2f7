/** Assigns each byte of the data directory and of the folders to one part, so that the total is that of `du`. */
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { damagedStorePrefix } from "../../../host/data-dir/data-dir.ts";
import { DiskMeter } from "../../../host/disk/disk-meter.ts";
import { apiOf, type FeatureContext } from "../../framework/feature.ts";
import { feature as folders } from "../../files/folders/index.ts";
import { advice } from "./advice.ts";
import { blockGroups } from "./block-groups.ts";
import { folderGroup } from "./folder-group.ts";
import { group, largestFirst, part, sumOf } from "./parts.ts";
import type { Group, Part, Usage } from "./schema.ts";
import { sealedGroup } from "./sealed-group.ts";
import {
  privateGroup,
  publicGroups,
  scopeStore,
  setAsideGroup,
  setAsideGroups,
} from "./state-groups.ts";
import type { Survey } from "./survey.ts";

export async function reportUsage(context: FeatureContext, signal: AbortSignal): Promise<Usage> {
  const meter = new DiskMeter(signal);
  const survey = { ...context, meter, signal };
  // What lies inside another directory is measured before it.
  const leftovers = await leftoverParts(survey);
  const blocks = await blockGroups(survey);
  const states = [...(await publicGroups(survey)), ...(await scopeGroups(survey))];
  const sealed = await sealedGroup(survey);
  const rest = part("other files", await meter.measure(context.paths.root));
  const groups = [...states, sealed, ...blocks, group("other", null, [...leftovers, rest])];
  const parts = groups.flatMap((each) => each.parts);
  const bytesIn = (place: Part["place"]): number =>
    sumOf(parts.filter((one) => one.place === place));
  return {
    totalBytes: sumOf(groups),
    dataDir: context.paths.root,
    places: { data: bytesIn("data"), folder: bytesIn("folder"), lending: bytesIn("lending") },
    groups: largestFirst(groups).filter(({ bytes, kind }) => bytes > 0 || kind === "shares"),
    uncounted: meter.problems,
  };
}

/** The private namespaces and the folders. */
async function scopeGroups(survey: Survey): Promise<Group[]> {
  const { scopes } = survey.node;
  const directories = apiOf(survey, folders).directories();
  const stores = new Map<string, Pick<Group, "parts" | "quotas">>();
  const groups: Group[] = [];
  for (const { policy, generation } of scopes.removedStores())
    groups.push(await setAsideGroup(survey, policy, generation));
  for (const held of scopes.held()) {
    const policy = scopes.policies.get(held.id);
    if (policy === undefined || policy.removal || scopes.get(held.id) !== held) continue;
    for (const copy of await setAsideGroups(survey, held, policy)) groups.push(copy);
    if (held.access === "none" || scopes.get(held.id) !== held) continue;
    if (directories.some(({ id }) => id === held.id)) {
      stores.set(held.id, await scopeStore(survey, held, policy, () => null));
    } else groups.push(await privateGroup(survey, held, policy));
  }
  for (const each of directories) {
    groups.push(await folderGroup(survey, each, stores.get(each.id) ?? { parts: [], quotas: [] }));
  }
  return groups;
}

/** The log, and what the node has set aside for its user and never reads again. */
async function leftoverParts({ meter, paths }: Survey): Promise<Part[]> {
  const leftover = async (name: string, condition: string, ...found: string[]): Promise<Part> =>
    part(name, await meter.measure(...found), advice.leftovers(condition, found));
  const damaged = (await readdir(paths.store).catch(() => []))
    .filter((name) => name.startsWith(damagedStorePrefix))
    .map((name) => join(paths.store, name));
  return [
    part("log", await meter.measure(join(paths.root, "daemon.log")), advice.log),
    await leftover("files from before an upgrade", "if you will not roll back", paths.originals),
    await leftover("dropped values", "once you have imported what you need", paths.dropped),
    await leftover(
      "networks that were left",
      "if you need neither their keys nor their data",
      paths.left,
    ),
    await leftover("files from before a repair", "if the repair lost nothing", ...damaged),
  ];
}

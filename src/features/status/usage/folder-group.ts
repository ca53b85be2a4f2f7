import { join } from "node:path";
import { parseByteSize } from "../../../core/units.ts";
import { apiOf } from "../../framework/feature.ts";
import { feature as folders } from "../../files/folders/index.ts";
import { ownDirectory } from "../../files/folders/model/paths.ts";
import { measureOwnSpace } from "../../files/folders/own-space.ts";
import { advice } from "./advice.ts";
import { group, part } from "./parts.ts";
import type { Group } from "./schema.ts";
import type { Survey } from "./survey.ts";

/** A folder's directory, with all that is in it, and its store. */
export async function folderGroup(
  survey: Survey,
  { id, name, path }: { readonly id: string; readonly name: string; readonly path: string },
  store: Pick<Group, "parts" | "quotas">,
): Promise<Group> {
  const { meter } = survey;
  const { historyBytes, temporaryBytes } = await measureOwnSpace(meter, path);
  const journalBytes = await meter.measure(join(path, ownDirectory));
  const known = apiOf(survey, folders).knownSizes(id);
  const filesBytes = await (known ? meter.measureKnown(path, known) : meter.measure(path));
  const parts = [
    part("files", filesBytes, advice.folderFiles(name), "folder"),
    part("history", historyBytes, advice.folderHistory, "folder"),
    part("unfinished downloads", temporaryBytes, advice.folderDownloads, "folder"),
    part("journal", journalBytes, null, "folder"),
  ];
  const limitBytes = parseByteSize(survey.config().folders.history);
  const cap =
    limitBytes === undefined
      ? []
      : [{ name: "quota for history (folders.history)", usedBytes: historyBytes, limitBytes }];
  return group("folder", name, [...parts, ...store.parts], [...store.quotas, ...cap]);
}

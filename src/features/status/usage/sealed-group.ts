import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { parseByteSize } from "../../../core/units.ts";
import { keptName } from "../../framework/namespace-errors.ts";
import { advice } from "./advice.ts";
import { group, part, sumOf } from "./parts.ts";
import type { Group, Part } from "./schema.ts";
import type { Survey } from "./survey.ts";

/** The copies that this node has as a keeper. Each is a directory whose name begins with the id of its namespace. */
export async function sealedGroup(survey: Survey): Promise<Group> {
  const { meter, node, paths } = survey;
  const parts: Part[] = [];
  // The meter reports a directory that cannot be read, when it measures the rest.
  for (const copy of await readdir(paths.sealed).catch(() => [])) {
    const policy = node.scopes.policies.get(copy.split(".")[0]!);
    if (policy === undefined) continue;
    const name = keptName(policy);
    const bytes = await meter.measure(join(paths.sealed, copy));
    parts.push(part(name, bytes, advice.sealedCopy(name)));
  }
  const limitBytes = parseByteSize(survey.config().keeper.quota) ?? 0;
  const quota = { name: "quota (keeper.quota)", usedBytes: sumOf(parts), limitBytes };
  return group("sealed", null, parts, [quota]);
}

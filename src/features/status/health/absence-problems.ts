/** What a long absence means for this node: before it has caught up, and after. */
import { readdirSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { humanDuration, plural } from "../../../cli/format.ts";
import { unlessFailing } from "../../../host/files.ts";
import { quote } from "../../../host/platform/shell.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { firstSyncProblems } from "../../framework/first-sync.ts";
import { type Problem, published, warning } from "../../framework/problem.ts";
import { userValues } from "../../../durability/user-values.ts";
import { untilDismissed } from "../../framework/dismissals.ts";

export function absenceProblems(context: FeatureContext): Problem[] {
  return [...firstSyncProblems(context), ...outdated(context), ...droppedValues(context)];
}

/** Laptops that meet only through a keeper stay outdated, which matters only to their public values. */
function outdated({ clock, members, node, state }: FeatureContext): Problem[] {
  const lastSync = node.sync.outdatedSince();
  if (lastSync === undefined) return [];
  const others = members.list(clock.wallMs()).filter(({ self }) => !self);
  const trusted = others.filter(({ peer }) => node.isClear(peer)).length;
  const hasUntrusted = trusted < others.length;
  if (trusted === 0 || (hasUntrusted && userValues(state).items === 0)) return [];
  const member = hasUntrusted ? "trusted member" : "member";
  const since =
    typeof lastSync === "number"
      ? `for ${humanDuration(clock.wallMs() - lastSync)}`
      : "since its store was repaired or restored";
  const message = `this node is outdated: it has not been in sync with a ${member} ${since}`;
  const fix = `it may show public values that others have deleted; run it while another ${member} is online`;
  return [published(warning("NODE_OUTDATED", message, fix))];
}

function droppedValues({ paths: { dropped: folder }, store }: FeatureContext): Problem[] {
  const names = unlessFailing(() => readdirSync(folder)) ?? [];
  const files = names.filter((name) => name.endsWith(".jsonl"));
  if (files.length === 0) return [];
  const latest = join(folder, files.toSorted().at(-1)!);
  const what =
    "this node dropped old values that other members had deleted, or whose namespace was removed";
  const where = files.length === 1 ? latest : `${plural(files.length, "file")} in ${folder}`;
  const fix = `to bring its values back, run: coterie import ${quote(latest)}; to clear this warning: coterie dismiss dropped`;
  const problem = warning("VALUES_DROPPED", `${what}, and saved a copy: ${where}`, fix);
  // The node appends to the latest file, so its size tells one drop from the next.
  const mark = `dismissed-drops/1/${basename(latest)}/${unlessFailing(() => statSync(latest).size)}`;
  return untilDismissed(store, "dropped", [mark], { ...problem, messageFor: () => what });
}

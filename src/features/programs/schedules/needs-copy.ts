/** Recognises scheduled backups, exports and imports, which other members cannot answer. */
import { launcher } from "../../../host/process/launcher.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { refersTo, type ResolverContext } from "../../framework/namespace-resolver.ts";

/** It also matches inside the script of `sh -c`. */
const invocation =
  /\bcoterie(?:\.\w+)?["']?(?: +--\S+(?: +(?!kv )[^-\s]\S*)?)* +(backup|export|import)(?!\S)([^;&|\n]*)/g;
const namespaceOption = / (?:-n|--namespace)[ =]*(\S+)/g;

/**
 * A command needs the namespaces that it names. A backup or export of everything needs the copies that earlier ones may contain, but
 * not those that only pass through, such as the creator's first copy.
 */
export function needsCopy(
  context: ResolverContext,
  command: readonly string[],
  policy: Policy,
): boolean {
  const mayBeInBackup = context.node.scopes.get(policy.id)?.mayBeInBackup === true;
  // `backup --every` writes this form. Its folder may have a name that looks like options.
  if (command[0] === launcher && command[1] === "backup" && command[2] === "--to")
    return mayBeInBackup;
  return [...command.join(" ").matchAll(invocation)].some(([, verb, rest = ""]) => {
    if (/ --(?:verify|from-backup)\b/.test(rest)) return false;
    const names = [...rest.matchAll(namespaceOption)].flatMap(([, list]) => list!.split(/[,"']/));
    if (names.length === 0) return verb !== "import" && mayBeInBackup;
    return names.some((name) => refersTo(context, name, policy));
  });
}

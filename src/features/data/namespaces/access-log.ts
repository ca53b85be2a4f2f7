import { ruleLabel } from "../../../membership/access.ts";
import { keeperPrefix, rulePrefix } from "../../../private-namespaces/policy.ts";
import { changeLogger, type Facts } from "../../framework/change-logger.ts";
import type { FeatureContext } from "../../framework/feature.ts";

/** Matches the keys of `sys` that can bring a rule or a keeper into force. Records of copies change far more often. */
const accessKey = /\/scopes\/\w+\/(?:genesis$|rules\/|keepers\/)/;

/** Logs each change of an access rule or a keeper. Returns a function that stops it. */
export function logAccessChanges(context: FeatureContext): () => void {
  const logChanges = changeLogger(context.log, "access changed", () => accessFacts(context));
  return context.node.onChange((changed) => {
    if (changed.some(({ key }) => accessKey.test(key))) logChanges();
  }, "sys");
}

function accessFacts({ members, node }: FeatureContext): Facts {
  const facts = new Map<string, () => Record<string, string>>();
  for (const { id, genesis, inForce, rules } of node.scopes.policies.all()) {
    for (const [name, { author, fields }] of inForce) {
      const prefix = [rulePrefix, keeperPrefix].find((each) => name.startsWith(each));
      if (prefix === undefined) continue;
      const setting =
        prefix === rulePrefix
          ? { access: rules.get(name.slice(prefix.length))?.access ?? "none" }
          : { keeper: fields["on"] === true ? "yes" : "no" };
      facts.set(JSON.stringify([id, name, setting]), () => ({
        namespace: `@${genesis.name}`,
        who: ruleLabel(name.slice(prefix.length), members),
        ...setting,
        by: members.label(author),
      }));
    }
  }
  return facts;
}

/** Why `DocProvider` cannot tell yet whether a document is empty. */
import type { AwaitedMember } from "../../../api/log-schema.ts";

export type DocWait = {
  /** `incomplete`: the log has items, but none that Yjs can apply yet. */
  readonly reason: "members" | "incomplete";
  readonly members: readonly AwaitedMember[];
  /** For showing to the user. */
  readonly message: string;
};

const namedMax = 5;
const reasonTexts = {
  asking: "being asked",
  unreachable: "unreachable",
  syncing: "syncing",
};

function namesOf(members: readonly AwaitedMember[]): string {
  const names = members
    .slice(0, namedMax)
    .map(({ name, reason }) => `${name} (${reasonTexts[reason]})`);
  return (
    names.join(", ") + (members.length > namedMax ? ` and ${members.length - namedMax} more` : "")
  );
}

export const waitForAnswers = (members: readonly AwaitedMember[]): DocWait => ({
  reason: "members",
  members,
  message: `waiting for members that may have the document: ${namesOf(members)}`,
});

export const waitForRest: DocWait = {
  reason: "incomplete",
  members: [],
  message: "waiting for the rest of the document",
};

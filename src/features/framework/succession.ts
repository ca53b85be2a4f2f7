/** What a removal leaves to do: a successor has a new peer id, so nothing that names the removed member applies to it. */
import { type Static, Type } from "typebox";
import { isPlainName, memberToken } from "../../cli/member-argument.ts";
import { isPeerId } from "../../core/ids.ts";
import type { PeerId } from "../../core/ports.ts";
import type { FeatureContext } from "./feature.ts";

export const Mention = Type.Object(
  {
    what: Type.String({ description: "such as `its vote in the council main`" }),
    command: Type.String({ description: "gives that to a successor with the same name" }),
    onSuccessor: Type.Optional(
      Type.Boolean({ description: "true if the command runs there; otherwise absent" }),
    ),
  },
  { title: "Mention" },
);
export type Mention = Static<typeof Mention>;

export type Succession = {
  /** It is still a member. */
  readonly peer: PeerId;
  /** What commands call the successor, not yet quoted. */
  readonly successor: string;
  /** Rewrites a list of peer ids or access rules for a command. It leaves out earlier removed members, which no command finds. */
  readonly replaceIn: (list: readonly string[]) => string[];
};

export function successionOf(
  { admission, members }: Pick<FeatureContext, "admission" | "members">,
  peer: PeerId,
): Succession {
  const name = members.name(peer) ?? "";
  const successor = isPlainName(name) ? name : "SUCCESSOR";
  const wordsOf = (item: string): string[] => {
    if (item === peer) return [successor];
    if (!isPeerId(item)) return [item];
    if (!admission.roster.isMember(item)) return [];
    return [members.name(item) === undefined ? item : memberToken(members.label(item), item)];
  };
  return { peer, successor, replaceIn: (list) => list.flatMap(wordsOf) };
}

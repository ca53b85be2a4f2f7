/** Names what an action would take the last copy of. */
import type { JSX } from "preact";
import type { Loss, Losses } from "../../../safety/losses/loss-schema.ts";
import type { ConditionalRoute } from "../page-routes.ts";
import type { Action, Definition, Outcome, Submission } from "./actions.ts";

export type Risk = Pick<Loss, "message">;

export function LossList({ losses }: { readonly losses: readonly Risk[] }): JSX.Element | null {
  if (losses.length === 0) return null;
  return (
    <div role="alert" class="losses">
      Data at risk
      <ul>
        {losses.map(({ message }) => (
          <li key={message}>{message}</li>
        ))}
      </ul>
    </div>
  );
}

/** True if the user has been told of each of these losses. */
export function areNamed(losses: readonly Risk[], named: readonly Risk[]): boolean {
  return losses.every((loss) => named.some(({ message }) => message === loss.message));
}

type AccessChange = {
  readonly preview: (submission: Submission) => Promise<Losses>;
  readonly save: (submission: Submission) => Promise<string>;
};

/** The Save button of a change of access. It saves unless data is at risk that the dialog has not named, and then asks. */
export function saveUnlessRisky(
  make: (definition: Definition<ConditionalRoute>) => Action,
  change: AccessChange,
  named: readonly Risk[] = [],
): Action {
  const isDestructive = named.length > 0;
  const run = async (submission: Submission): Promise<Outcome> => {
    const { losses } = await change.preview(submission);
    if (areNamed(losses, named)) return change.save(submission);
    return { note: <LossList losses={losses} />, action: saveUnlessRisky(make, change, losses) };
  };
  return make({ text: isDestructive ? "Save anyway" : "Save", isDestructive, run });
}

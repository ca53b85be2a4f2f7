/** Names what an action would take the last copy of. */
import type { JSX } from "preact";
import type { Loss, Losses } from "../../../safety/losses/loss-schema.ts";
import type { Form } from "./dialogs.tsx";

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

/** Saves at once if nothing is at risk, and otherwise returns a dialog that asks. */
export async function saveOrAsk(
  preview: Promise<Losses>,
  save: () => Promise<string>,
): Promise<string | Form> {
  const { losses } = await preview;
  if (losses.length === 0) return save();
  return {
    title: "Save this change anyway?",
    body: <LossList losses={losses} />,
    action: { text: "Save anyway", isDestructive: true, run: save },
  };
}

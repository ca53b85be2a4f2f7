/** What the page can do about a problem by itself. */
import type { JSX } from "preact";
import type { HealthProblem } from "../../health/schema.ts";
import { Action, type Form, type Submission } from "./actions.ts";
import { linkTo } from "./address.ts";
import { directClient } from "./client.ts";
import { act } from "./dialogs.tsx";
import { Button } from "./parts.tsx";

const listedMax = 20;

export function ProblemActions({ code, message, fix }: HealthProblem): JSX.Element | null {
  if (!fix.includes("coterie dismiss")) return null;
  const [, key, ns] = (code === "WORK_ERASED" && /(".*") in ([^\s,]+)/.exec(message)) || [];
  return (
    <div class="actions">
      {key && <a href={linkTo("keys", { ns, key: JSON.parse(key) as string })}>Show the key</a>}
      <Button text="Dismiss" of={message} act={() => act(() => dismissForm(message))} />
    </div>
  );
}

/** Warnings are dismissed by the name of their subject, so the dialog lists all that go with this one. */
async function dismissForm(message: string): Promise<Form | string> {
  const preview = (named: { name?: string }) =>
    directClient.request("DELETE /v1/notices", { query: { ...named, dryRun: true } });
  const found = (await preview({})).dismissed.find((each) => each.message === message);
  const query = found === undefined ? {} : { name: found.name };
  const { dismissed, more, work, etag } = await preview(query);
  if (dismissed.length === 0) return "There is nothing to dismiss.";
  const run = async ({ write }: Submission): Promise<string> => {
    await write.request("DELETE /v1/notices", { query });
    return "Dismissed.";
  };
  const unlisted = Math.max(0, dismissed.length - listedMax) + more;
  const body = (
    <>
      {dismissed.slice(0, listedMax).map((each) => (
        <p key={each.message}>{each.message}</p>
      ))}
      {unlisted > 0 && <p>And {unlisted} more.</p>}
      {work > 0 && <p>The erased changes then expire with the ordinary history.</p>}
    </>
  );
  const button = { text: "Dismiss", isDestructive: work > 0, run };
  const title = dismissed.length === 1 ? "Dismiss this warning?" : "Dismiss these warnings?";
  return { title, body, action: Action.conditional("dismiss", etag!, button) };
}

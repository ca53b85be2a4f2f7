/** Undoes writes of a key. Both dialogs show the value first, and then ask for that very version. */
import type { JSX } from "preact";
import { humanAgo, humanDuration } from "../../../../cli/format.ts";
import { changedError } from "../../../../api/changed.ts";
import { useRequest } from "../../../../pages/shared/use-request.ts";
import { Action, type Form, type Submission } from "./actions.ts";
import { client, directClient } from "./client.ts";
import { act } from "./dialogs.tsx";
import { type Choice, RadioField } from "./fields.tsx";
import {
  expiryText,
  type KeyDetails,
  pollMsOf,
  readEtag,
  type Target,
  valueText,
  type Written,
} from "./keys.ts";
import { nameOf } from "./names.ts";
import { Button } from "./parts.tsx";

type Props = Pick<KeyDetails, "members" | "mayWrite"> & { readonly target: Target };
type Version = Written & { readonly deleted: boolean };

const versionsShownMax = 20;

export function HistoryButtons(props: Props): JSX.Element {
  return (
    <>
      {props.mayWrite && <Button text="Undo" act={() => act(() => undoForm(props))} />}
      <Button text="History" act={() => act(() => historyForm(props))} />
    </>
  );
}

/** Nothing unless this node knows that the key was deleted. */
export function DeletedKey(props: Props & Pick<KeyDetails, "digest">): JSX.Element | null {
  const { target, members, digest } = props;
  const { reply } = useRequest(
    (signal) => client.request("GET /v1/history/{ns}/{key}", { ...target, signal }),
    [digest],
    pollMsOf(target.ns),
  );
  const current = reply?.versions[0];
  if (current?.deleted !== true) return null;
  return (
    <div class="actions deleted">
      <span>
        <bdi>{target.key}</bdi>: {versionText(current, members)}
      </span>
      <HistoryButtons {...props} />
    </div>
  );
}

function versionText(version: Version, members: Props["members"]): string {
  const { deleted, author, writtenAt, expiresAt } = version;
  if (deleted && expiresAt !== undefined) return `expired ${humanAgo(expiresAt)}`;
  const what = deleted ? "deleted" : `“${valueText(version)}”`;
  return `${what} by ${nameOf(author, members)}, ${humanAgo(writtenAt)}`;
}

/** Restoring a value starts its lifetime anew. */
function restoredText(version: Version, members: Props["members"]): string {
  const { deleted, writtenAt, expiresAt } = version;
  const text = versionText(version, members);
  if (deleted || expiresAt === undefined) return text;
  return `${text}; expires ${humanDuration(expiresAt - writtenAt)} after it is restored`;
}

async function undo(
  target: Target,
  to: string | undefined,
  { write }: Submission,
): Promise<string> {
  // The etag shows that the user has seen the current value.
  const query = to === undefined ? {} : { to, replace: true };
  const { action } = await write.request("POST /v1/undo/{ns}/{key}", { ...target, query });
  if (action === "changed") throw changedError(target.key);
  if (action === "none") return `Nothing was changed: ${target.key} is already as in that version.`;
  return `${action === "delete" ? "Deleted" : "Restored"} ${target.key}.`;
}

async function undoForm({ target, members }: Props): Promise<Form> {
  const etag = await readEtag(target, "register");
  const query = { dryRun: true, replace: true };
  const { version, isUndone } = await directClient.request("POST /v1/undo/{ns}/{key}", {
    ...target,
    query,
  });
  if (isUndone) {
    const body = (
      <p>The last write was an undo. To take it back, choose a version in the history.</p>
    );
    return { title: `Nothing to undo for ${target.key}`, body };
  }
  const text = version
    ? `All members get the previous version again: ${restoredText(version, members)}.`
    : "The key did not exist before, so it is deleted on all members.";
  return {
    title: `Undo the last write of ${target.key}?`,
    body: <p>{text}</p>,
    action: Action.conditional("undo key", etag, {
      text: "Undo",
      run: (submission) => undo(target, version?.stamp, submission),
    }),
  };
}

async function historyForm({ target, members, mayWrite }: Props): Promise<Form> {
  const etag = await readEtag(target, "register");
  const { versions } = await client.request("GET /v1/history/{ns}/{key}", target);
  const currentText = (version: Version): string => {
    const { deleted, expiresAt } = version;
    const expiry = deleted || expiresAt === undefined ? "" : `; ${expiryText(expiresAt)}`;
    return `${versionText(version, members)}${expiry} (current)`;
  };
  // An expiry has the stamp of its value, so choosing it would bring that value back.
  const choices = versions
    .filter(({ deleted, expiresAt }) => !deleted || expiresAt === undefined)
    .slice(0, versionsShownMax)
    .map((version): Choice => [
      version.stamp,
      version === versions[0] ? currentText(version) : restoredText(version, members),
    ]);
  const body = (
    <>
      <RadioField name="to" choices={choices} />
      {versions.length > versionsShownMax && (
        <p>
          For older versions, run <code>coterie kv history KEY</code>.
        </p>
      )}
    </>
  );
  const form = { title: `History of ${target.key}`, body };
  if (!mayWrite) return form;
  return {
    ...form,
    action: Action.conditional("restore key", etag, {
      text: "Restore",
      run: (submission) => undo(target, submission.fields("to"), submission),
    }),
  };
}

/** Undoes writes of a key. Both dialogs show the value first, and then ask for that very version. */
import type { JSX } from "preact";
import { humanAgo } from "../../../../cli/format.ts";
import { useRequest } from "../../../../pages/shared/use-request.ts";
import { client } from "./client.ts";
import { act, type Form, RadioField } from "./dialogs.tsx";
import type { Target } from "./key-forms.tsx";
import { type KeyDetails, valueText, type Written } from "./keys.ts";
import { nameOf } from "./names.ts";
import { Button } from "./parts.tsx";
import { type Check, checkOfKey } from "./unchanged.ts";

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
  const what = version.deleted ? "deleted" : `“${valueText(version)}”`;
  return `${what} by ${nameOf(version.author, members)}, ${humanAgo(version.writtenAt)}`;
}

async function undo(target: Target, to: string | undefined, check: Check): Promise<string> {
  await check();
  // The user has seen the current value, and `check` has found it unchanged.
  const query = to === undefined ? {} : { to, replace: true };
  const { action } = await client.request("POST /v1/undo/{ns}/{key}", { ...target, query });
  if (action === "changed") return `${target.key} was written meanwhile, and was left alone.`;
  return `${action === "delete" ? "Deleted" : "Restored"} ${target.key}.`;
}

async function undoForm({ target, members }: Props): Promise<Form> {
  const check = await checkOfKey(target);
  const query = { dryRun: true, replace: true };
  const { version, isUndone } = await client.request("POST /v1/undo/{ns}/{key}", {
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
    ? `All members get the previous version again: ${versionText(version, members)}.`
    : "The key did not exist before, so it is deleted on all members.";
  return {
    title: `Undo the last write of ${target.key}?`,
    body: <p>{text}</p>,
    action: { text: "Undo", run: () => undo(target, version?.stamp, check) },
  };
}

async function historyForm({ target, members, mayWrite }: Props): Promise<Form> {
  const check = await checkOfKey(target);
  const { versions } = await client.request("GET /v1/history/{ns}/{key}", target);
  const choices = versions.slice(0, versionsShownMax).map((version, index) => {
    return [
      version.stamp,
      versionText(version, members) + (index === 0 ? " (current)" : ""),
    ] as const;
  });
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
    action: { text: "Restore", run: (fields) => undo(target, fields("to"), check) },
  };
}

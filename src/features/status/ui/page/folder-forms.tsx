/** The actions on synchronized folders. */
import type { FolderSummary } from "../../../../api/schema.ts";
import { absentEtag } from "../../../../api/changed.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { humanBytes } from "../../../../cli/format.ts";
import type { NodeView } from "../messages.ts";
import type { UnconditionalRoute } from "../page-routes.ts";
import { Action, type Form, type Outcome, type Submission } from "./actions.ts";
import { client, directClient } from "./client.ts";
import { act, openForm } from "./dialogs.tsx";
import { CheckField, ChoiceField, TextField } from "./fields.tsx";
import { areNamed, LossList, type Risk } from "./losses.tsx";
import { hostPath } from "./names.ts";

type Version = {
  readonly path: string;
  readonly kind: string;
  readonly id: string | null;
  readonly size: number | null;
  readonly author: string;
  readonly editors?: readonly string[];
  readonly at: number;
};

const directoryLabel = "Directory on this machine";

export function versionText({ kind, size, author, editors = [author], at }: Version): string {
  return `${size === null ? kind : humanBytes(size)} by ${editors.join(" and ")}, ${new Date(at).toLocaleString()}`;
}

export function addFolder({ home, peerId }: NodeView): void {
  const run = async ({ fields, write }: Submission<UnconditionalRoute>): Promise<string> => {
    const path = hostPath(fields("path"), home);
    const name = fields("name").trim();
    const json = { path, write: [fields("write")] };
    await write.request("POST /v1/folders/{name}", { name, json });
    return `Added the folder ${name}. Other members with access can now join it.`;
  };
  const body = (
    <>
      <TextField label={directoryLabel} name="path" />
      <TextField label="Name, in lower-case letters, digits and hyphens" name="name" />
      <ChoiceField
        label="Who can join and write"
        name="write"
        choices={[
          ["all", "Every member, including future ones"],
          [peerId, "Only this node, until I give access"],
        ]}
      />
    </>
  );
  openForm({
    title: "Add a folder",
    body,
    action: Action.unconditional("add folder", { text: "Add", run }),
  });
}

export function joinFolder(name: string, { home }: NodeView): void {
  const run = async ({ fields, write }: Submission<UnconditionalRoute>): Promise<string> => {
    const json = { path: hostPath(fields("path"), home), confirm: fields("confirm") !== "" };
    await write.request("PUT /v1/folders/{name}", { name, json });
    return `Joined the folder ${name}.`;
  };
  const body = (
    <>
      <TextField label={directoryLabel} name="path" value={`~/${name}`} />
      <CheckField
        label="Send the files that are already there to the other members (--yes)"
        name="confirm"
      />
    </>
  );
  openForm({
    title: `Join the folder ${name}`,
    body,
    action: Action.unconditional("join folder", { text: "Join", run }),
  });
}

export function setPaused(name: string, paused: boolean): Promise<void> {
  return act(async () => {
    await directClient.request("PATCH /v1/folders/{name}", { name, json: { paused } });
    return `${paused ? "Paused" : "Resumed"} ${name}.`;
  });
}

export function leaveFolder(folder: FolderSummary): Promise<void> {
  const { name } = folder;
  return act(
    async () => leaveForm(folder, await previewLeave(name)),
    `Checking who has ${name}...`,
  );
}

async function previewLeave(name: string): Promise<Risk[]> {
  const query = { dryRun: true, force: true };
  return (await directClient.request("DELETE /v1/folders/{name}", { name, query })).losses ?? [];
}

/** Forces only after naming a risk. One that arises while the dialog is open leads to a second question. */
function leaveForm(folder: FolderSummary, named: readonly Risk[]): Form {
  const { name, path, state } = folder;
  const force = named.length > 0;
  const run = async ({ write }: Submission<UnconditionalRoute>): Promise<Outcome> => {
    const risks = await previewLeave(name);
    if (!areNamed(risks, named)) return leaveForm(folder, risks);
    try {
      const input = { name, query: { force } };
      const { losses = [] } = await write.request("DELETE /v1/folders/{name}", input);
      return areNamed(losses, named)
        ? `Left ${name}. The files stay in ${path}.`
        : { title: `Left ${name}`, body: <LossList losses={losses} /> };
    } catch (thrown) {
      const error = toCoterieError(thrown);
      if (force || error.code !== "CONFLICT") throw error;
      return leaveForm(folder, [error]);
    }
  };
  const body = (
    <>
      <p>This node stops synchronizing it. The files stay in {path}.</p>
      <LossList losses={named} />
      {force && (
        <p>
          To keep another copy, {state === "paused" && "resume the folder and "}wait until another
          member has 100%.
        </p>
      )}
    </>
  );
  const anyway = force ? " anyway" : "";
  const action = Action.unconditional("leave folder", {
    text: `Leave${anyway}`,
    isDestructive: true,
    run,
  });
  return { title: `Leave the folder ${name}${anyway}?`, body, action };
}

/** `path` is where the version goes. For the discarded side of a conflict, that is not where it was. */
export function restoreVersion(name: string, path: string, version: Version): Promise<void> {
  const run = async ({ write }: Submission): Promise<string> => {
    const input = { name, json: { path, id: version.id ?? "" } };
    const events = await Array.fromAsync(write.stream("POST /v1/folders/{name}/restore", input));
    const [failed] = events.at(-1)?.failed ?? [];
    if (failed === undefined) return `Restored ${path}.`;
    throw new CoterieError("CONFLICT", `cannot restore ${failed.path}: ${failed.reason}`);
  };
  return act(async (): Promise<string | Form> => {
    const query = { path };
    const { versions } = await client.request("GET /v1/folders/{name}/history", { name, query });
    const current = versions.find(({ until }) => until === null);
    if (current?.id === version.id) return `Nothing to restore: ${path} already has this content.`;
    const body = (
      <>
        <p>All members get this version: {versionText(version)}.</p>
        {current && (
          <p>It replaces the current one, which can be restored in turn: {versionText(current)}.</p>
        )}
      </>
    );
    const button = { text: "Restore", isStoppable: true, run };
    const action = Action.conditional("restore file", current?.id ?? absentEtag, button);
    return { title: `Restore ${path}?`, body, action };
  });
}

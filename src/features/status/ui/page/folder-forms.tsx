/** The actions on synchronized folders. */
import type { FolderSummary } from "../../../../api/schema.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { humanBytes } from "../../../../cli/format.ts";
import type { NodeView } from "../messages.ts";
import { client } from "./client.ts";
import {
  act,
  CheckField,
  ChoiceField,
  type Fields,
  type Form,
  openForm,
  TextField,
} from "./dialogs.tsx";
import { LossList, type Risk } from "./losses.tsx";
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
  const run = async (fields: Fields): Promise<string> => {
    const path = hostPath(fields("path"), home);
    const name = fields("name").trim();
    const json = { path, write: [fields("write")] };
    await client.request("POST /v1/folders/{name}", { name, json });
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
  openForm({ title: "Add a folder", body, action: { text: "Add", run } });
}

export function joinFolder(name: string, { home }: NodeView): void {
  const run = async (fields: Fields): Promise<string> => {
    const json = { path: hostPath(fields("path"), home), confirm: fields("confirm") !== "" };
    await client.request("PUT /v1/folders/{name}", { name, json });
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
  openForm({ title: `Join the folder ${name}`, body, action: { text: "Join", run } });
}

export function setPaused(name: string, paused: boolean): Promise<void> {
  return act(async () => {
    await client.request("PATCH /v1/folders/{name}", { name, json: { paused } });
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
  return (await client.request("DELETE /v1/folders/{name}", { name, query })).losses ?? [];
}

/** Forces only after naming a risk. One that arises while the dialog is open leads to a second question. */
function leaveForm(folder: FolderSummary, named: readonly Risk[]): Form {
  const { name, path, state } = folder;
  const force = named.length > 0;
  const run = async (_fields: Fields, signal: AbortSignal): Promise<string | Form> => {
    const arisen = force ? [] : await previewLeave(name);
    signal.throwIfAborted();
    if (arisen.length > 0) return leaveForm(folder, arisen);
    try {
      const input = { name, query: { force } };
      const { losses = [] } = await client.request("DELETE /v1/folders/{name}", input);
      return losses.every((loss) => named.some(({ message }) => message === loss.message))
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
  const action = { text: `Leave${anyway}`, isDestructive: true, run };
  return { title: `Leave the folder ${name}${anyway}?`, body, action };
}

export function restoreVersion(name: string, version: Version): void {
  const { path, id } = version;
  const run = async (_fields: Fields, signal: AbortSignal): Promise<string> => {
    const input = { name, json: { path, id: id ?? "" }, signal };
    const events = await Array.fromAsync(client.stream("POST /v1/folders/{name}/restore", input));
    const [failed] = events.at(-1)?.failed ?? [];
    if (failed === undefined) return `Restored ${path}.`;
    throw new CoterieError("CONFLICT", `cannot restore ${failed.path}: ${failed.reason}`);
  };
  openForm({
    title: `Restore ${path}?`,
    body: (
      <p>
        This version replaces the current one, which can be restored in turn: {versionText(version)}
        .
      </p>
    ),
    action: { text: "Restore", run },
  });
}

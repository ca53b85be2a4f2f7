/** The actions on synchronized folders. */
import { CoterieError } from "../../../core/errors.ts";
import { byteCount } from "../../../pages/shared/format.ts";
import type { NodeView } from "../messages.ts";
import { client } from "./client.ts";
import {
  act,
  CheckField,
  type Choice,
  ChoiceField,
  type Fields,
  type Form,
  openForm,
  RadioField,
  TextField,
} from "./dialogs.tsx";
import { hostPath } from "./names.ts";

type Version = {
  readonly path: string;
  readonly id: string | null;
  readonly size: number | null;
  readonly author: string;
  readonly at: number;
};

const directoryLabel = "Directory on this machine";

export function versionText({ size, author, at }: Version): string {
  return `${size === null ? "a link" : byteCount(size)} by ${author}, ${new Date(at).toLocaleString()}`;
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

export function resolveConflict(name: string, path: string, original: string): Promise<void> {
  const describe = async (file: string): Promise<string> => {
    const { versions } = await client.request("GET /v1/folders/{name}/history", {
      name,
      query: { path: file },
    });
    const current = versions.find(({ until }) => until === null);
    return `${file}: ${current === undefined ? "no file on this node" : versionText(current)}`;
  };
  const run = async (fields: Fields, signal: AbortSignal): Promise<string> => {
    const json = { path, keep: fields("keep") as "original" | "copy" };
    await client.request("POST /v1/folders/{name}/resolve", {
      name,
      json,
      signal,
      timeoutMs: Infinity,
    });
    return `Resolved the conflict of ${original}.`;
  };
  return act(async (): Promise<Form> => {
    const choices: Choice[] = [
      ["original", await describe(original)],
      ["copy", await describe(path)],
    ];
    const body = (
      <>
        <RadioField name="keep" choices={choices} />
        <p>
          All members get that version as {original}. You can restore the other from the earlier
          versions.
        </p>
      </>
    );
    return { title: "Which version do you want to keep?", body, action: { text: "Keep", run } };
  });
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

/** Dialogs that write and delete keys. */
import type { JSX } from "preact";
import { absentEtag } from "../../../../api/changed.ts";
import { valueTypes } from "../../../../api/plain-value.ts";
import { humanDuration } from "../../../../cli/format.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { parseDuration } from "../../../../core/units.ts";
import { Action, type Form, type Outcome, type Submission } from "./actions.ts";
import { linkTo } from "./address.ts";
import { client } from "./client.ts";
import { act, openForm } from "./dialogs.tsx";
import type { DocumentName } from "./document-editor.tsx";
import { type Choice, ChoiceField, LinesField, TextField } from "./fields.tsx";
import { expiryText, listKeys, readEtag, type Target } from "./keys.ts";

/** `timeLeft` is empty for a value that does not expire. */
type Value = {
  readonly kind: string;
  readonly text: string;
  readonly expiresAt: number | undefined;
  readonly timeLeft: string;
};

/** By the type of a key in the list: its type in `explain`, and its route. A set has no route: it is gone with its last element. */
export const deletions = {
  value: ["register", "DELETE /v1/kv/{ns}/{key}"],
  "concurrent values": ["multi", "DELETE /v1/multi/{ns}/{key}"],
  record: ["record", "DELETE /v1/record/{ns}/{key}"],
  counter: ["counter", "DELETE /v1/counter/{ns}/{key}"],
  log: ["log", "DELETE /v1/log/{ns}/{key}"],
  doc: ["doc", "DELETE /v1/doc/{ns}/{key}"],
} as const;

/** Reads the text as bytes, since parsing JSON would round large numbers. */
async function readValue(target: Target): Promise<{ etag: string; value?: Value }> {
  const etag = await readEtag(target, "register");
  try {
    const { headers, bytes } = await client.requestBytes("GET /v1/kv/{ns}/{key}", target);
    const { expiresAt } = await client.request("GET /v1/kv/{ns}/{key}", target);
    const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
    const timeLeft = expiresAt === undefined ? "" : humanDuration(expiresAt - Date.now());
    const kind = String(headers["coterie-value-kind"]);
    return { etag, value: { kind, text, expiresAt, timeLeft } };
  } catch (error) {
    if (toCoterieError(error).code === "NOT_FOUND") return { etag: absentEtag };
    throw error;
  }
}

/** An untouched field keeps the deadline, however long the dialog was open. */
function lifetimeOf(text: string, before?: Value): { ttlMs?: number } {
  if (text.trim() === "") return {};
  const leftMs = text === before?.timeLeft ? before.expiresAt! - Date.now() : 0;
  return { ttlMs: leftMs > 0 ? leftMs : parseDuration(text, "the expiry", Infinity) };
}

async function putValue(
  target: Target,
  { fields, write }: Submission,
  before?: Value,
): Promise<string> {
  // A text area turns all line ends into \n.
  const lineEnd = before?.text.includes("\r\n") && !/(?<!\r)\n/.test(before.text) ? "\r\n" : "\n";
  const query = lifetimeOf(fields("expiry"), before);
  const type = valueTypes[fields("kind") as "text" | "json"];
  const body = fields("value").replaceAll(/\r?\n/g, lineEnd);
  await write.request("PUT /v1/kv/{ns}/{key}", { ...target, query, type, body });
  return `Saved ${target.key}.`;
}

const valueKinds: readonly Choice[] = [
  ["text", "Text"],
  ["json", "JSON"],
];

/** Keys of a private namespace cannot expire. */
function valueFields(ns: string, kinds: readonly Choice[], value?: Value): Form["body"] {
  return (
    <>
      <LinesField label="Value" name="value" value={value?.text} />
      <ChoiceField label="Type" name="kind" value={value?.kind} choices={kinds} />
      {!ns.startsWith("@") && (
        <TextField
          label="Expires in, such as 30m or 7d; empty for never"
          name="expiry"
          value={value?.timeLeft}
          isOptional
        />
      )}
    </>
  );
}

/** Without text, it only checks the name, since a document exists once it has some. */
async function createDocument(target: Target, { fields, write }: Submission): Promise<string> {
  if (fields("expiry").trim() !== "")
    throw new CoterieError("USAGE", "a document cannot expire", { hint: "leave the expiry empty" });
  const text = fields("value").replaceAll("\r\n", "\n");
  if (text === "" && (await readEtag(target, "doc")) === absentEtag) return "";
  await write.request("POST /v1/doc/{ns}/{key}/merge", { ...target, json: { base: "", text } });
  return `Saved ${target.key}.`;
}

/** `edit` opens a new document in the editor. */
export function createKey(ns: string, prefix: string, edit: (name: DocumentName) => void): void {
  const run = async (submission: Submission): Promise<string> => {
    const { fields, signal } = submission;
    const target = { ns: fields("ns").trim(), key: fields("key") };
    const isDocument = fields("kind") === "doc";
    const notice = await (isDocument ? createDocument : putValue)(target, submission).catch(
      (error: unknown) => {
        if (toCoterieError(error).code !== "CHANGED") throw error;
        const message = `this ${isDocument ? "document" : "key"} already exists`;
        throw new CoterieError("CONFLICT", message, { hint: "edit it, or choose another key" });
      },
    );
    signal.throwIfAborted();
    if (target.ns !== ns || !target.key.startsWith(prefix))
      location.hash = linkTo("keys", { ns: target.ns });
    if (isDocument) edit({ namespace: target.ns, name: target.key });
    return notice;
  };
  const body = (
    <>
      <TextField label="Key" name="key" value={prefix} />
      {valueFields(ns, [...valueKinds, ["doc", "Document, which several people can edit at once"]])}
      <TextField label="Namespace" name="ns" value={ns} />
    </>
  );
  const action = Action.conditional("new key", absentEtag, { text: "Save", run });
  openForm({ title: "New key", body, action });
}

export function editKey(target: Target): Promise<void> {
  return act(async (): Promise<Form> => {
    const { etag, value } = await readValue(target);
    if (value?.kind === "bytes") {
      const hint = "replace it with: coterie kv put";
      throw new CoterieError("BAD_VALUE", "this value is binary, and cannot be edited as text", {
        hint,
      });
    }
    const run = async (submission: Submission): Promise<Outcome> => {
      try {
        return await putValue(target, submission, value);
      } catch (error) {
        if (toCoterieError(error).code !== "CHANGED") throw error;
        const now = await readValue(target);
        return { note: <ChangedValue value={now.value} />, action: save(now.etag, "Save anyway") };
      }
    };
    const save = (shown: string, text: string): Action =>
      Action.conditional("edit key", shown, { text, isDestructive: shown !== etag, run });
    const body = valueFields(target.ns, valueKinds, value);
    return { title: `Edit ${target.key}`, body, action: save(etag, "Save") };
  });
}

function ChangedValue({ value }: { readonly value: Value | undefined }): JSX.Element {
  return (
    <div role="alert" class="losses">
      {value === undefined ? (
        "Nothing was saved, since the key was deleted or has expired meanwhile."
      ) : (
        <>
          Nothing was saved, since the value has changed meanwhile. It is now:
          <pre>{value.kind === "bytes" ? "(binary)" : value.text}</pre>
          {value.expiresAt !== undefined && <small>{expiryText(value.expiresAt)}</small>}
        </>
      )}
    </div>
  );
}

export function deleteKey(target: Target, type: keyof typeof deletions): Promise<void> {
  return act(async (): Promise<Form | string> => {
    const [storedType, route] = deletions[type];
    const etag = await readEtag(target, storedType);
    const { keys } = await listKeys(target.ns, target.key);
    const item = keys.find((each) => each.key === target.key && each.type === type);
    if (item === undefined) return `${target.key} is already deleted.`;
    const run = async ({ write }: Submission): Promise<string> => {
      await write.request(route, target);
      return `Deleted ${target.key}.`;
    };
    return {
      title: `Delete ${target.key}?`,
      body: (
        <>
          {item.value !== "" && <pre>{item.value}</pre>}
          <p>
            It is deleted on all members.{" "}
            {type !== "value" &&
              `The command ${type === "concurrent values" ? "kv undo --multi" : `${type} undo`} brings it back.`}
          </p>
        </>
      ),
      action: Action.conditional("delete key", etag, { text: "Delete", isDestructive: true, run }),
    };
  });
}

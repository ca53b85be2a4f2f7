/** Dialogs that write and delete keys. */
import { valueTypes } from "../../../../api/plain-value.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { linkTo } from "./address.ts";
import { client } from "./client.ts";
import {
  act,
  type Choice,
  ChoiceField,
  type Fields,
  type Form,
  LinesField,
  openForm,
  TextField,
} from "./dialogs.tsx";
import type { DocumentName } from "./document-editor.tsx";
import { checkOfKey } from "./unchanged.ts";

export type Target = { readonly ns: string; readonly key: string };
type Value = { readonly kind: string; readonly text: string };

/** By the type of a key. A set has no route: it is gone with its last element. */
export const deleteRoutes = {
  value: "DELETE /v1/kv/{ns}/{key}",
  "concurrent values": "DELETE /v1/multi/{ns}/{key}",
  record: "DELETE /v1/record/{ns}/{key}",
  counter: "DELETE /v1/counter/{ns}/{key}",
  log: "DELETE /v1/log/{ns}/{key}",
  doc: "DELETE /v1/doc/{ns}/{key}",
} as const;

/** As bytes, since parsing JSON would round large numbers. */
async function readValue(target: Target): Promise<Value | undefined> {
  try {
    const { headers, bytes } = await client.requestBytes("GET /v1/kv/{ns}/{key}", target);
    const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
    return { kind: String(headers["coterie-value-kind"]), text };
  } catch (error) {
    if (toCoterieError(error).code === "NOT_FOUND") return undefined;
    throw error;
  }
}

/** The time that a key has left, if it has a lifetime. */
async function ttlOf(target: Target): Promise<number | undefined> {
  const { versions } = await client.request("GET /v1/history/{ns}/{key}", target);
  const expiresAt = versions[0]?.expiresAt;
  return expiresAt === undefined ? undefined : Math.max(1, expiresAt - Date.now());
}

/** Returns a function that writes the form's value. If the key is not as the user has seen it, it refuses once. An edit keeps the expiry. */
function createWriter(shown?: Value): (target: Target, fields: Fields) => Promise<string> {
  let seen = shown?.text;
  // a text area turns all line ends into \n
  const lineEnd = shown?.text.includes("\r\n") && !/(?<!\r)\n/.test(shown.text) ? "\r\n" : "\n";
  return async (target, fields) => {
    const current = (await readValue(target))?.text;
    if (current !== undefined && current !== seen) {
      seen = current;
      const message = shown ? "the value has changed meanwhile" : "this key already exists";
      throw new CoterieError("CONFLICT", message, { hint: "save again to overwrite it" });
    }
    if (current !== seen) {
      seen = current;
      throw new CoterieError("CONFLICT", "the key was deleted or has expired meanwhile", {
        hint: "save again to create it, without an expiry",
      });
    }
    const ttlMs = shown && current !== undefined ? await ttlOf(target) : undefined;
    const query = ttlMs === undefined ? {} : { ttlMs };
    const type = valueTypes[fields("kind") as "text" | "json"];
    const body = fields("value").replaceAll(/\r?\n/g, lineEnd);
    await client.request("PUT /v1/kv/{ns}/{key}", { ...target, query, type, body });
    return `Saved ${target.key}.`;
  };
}

const valueKinds: readonly Choice[] = [
  ["text", "Text"],
  ["json", "JSON"],
];

function valueFields(kinds: readonly Choice[], value?: Value): Form["body"] {
  return (
    <>
      <LinesField label="Value" name="value" value={value?.text} />
      <ChoiceField label="Type" name="kind" value={value?.kind} choices={kinds} />
    </>
  );
}

/** Without text, it only checks the name, since a document exists once it has some. */
async function createDocument(target: Target, text: string): Promise<string> {
  const query = { prefix: target.key, limit: 1 };
  const { items } = await client.request("GET /v1/doc/{ns}", { ns: target.ns, query });
  if (items[0]?.key === target.key)
    throw new CoterieError("CONFLICT", "this document already exists", {
      hint: "edit it, or choose another key",
    });
  if (text === "") return "";
  await client.request("POST /v1/doc/{ns}/{key}/merge", { ...target, json: { base: "", text } });
  return `Saved ${target.key}.`;
}

/** `edit` opens a new document in the editor. */
export function createKey(ns: string, prefix: string, edit: (name: DocumentName) => void): void {
  const write = createWriter();
  const run = async (fields: Fields): Promise<string> => {
    const target = { ns: fields("ns").trim(), key: fields("key") };
    const isDocument = fields("kind") === "doc";
    const notice = await (isDocument
      ? createDocument(target, fields("value").replaceAll("\r\n", "\n"))
      : write(target, fields));
    if (target.ns !== ns || !target.key.startsWith(prefix))
      location.hash = linkTo("keys", { ns: target.ns });
    if (isDocument) edit({ namespace: target.ns, name: target.key });
    return notice;
  };
  const body = (
    <>
      <TextField label="Key" name="key" value={prefix} />
      {valueFields([...valueKinds, ["doc", "Document, which several people can edit at once"]])}
      <TextField label="Namespace" name="ns" value={ns} />
    </>
  );
  openForm({ title: "New key", body, action: { text: "Save", run } });
}

export function editKey(target: Target): Promise<void> {
  return act(async (): Promise<Form> => {
    const value = await readValue(target);
    if (value?.kind === "bytes") {
      const hint = "replace it with: coterie kv put";
      throw new CoterieError("BAD_VALUE", "this value is binary, and cannot be edited as text", {
        hint,
      });
    }
    const write = createWriter(value);
    const action = { text: "Save", run: (fields: Fields) => write(target, fields) };
    return { title: `Edit ${target.key}`, body: valueFields(valueKinds, value), action };
  });
}

export function deleteKey(target: Target, type: keyof typeof deleteRoutes): Promise<void> {
  return act(async (): Promise<Form> => {
    const check = await checkOfKey(target);
    const run = async (): Promise<string> => {
      await check();
      await client.request(deleteRoutes[type], target);
      return `Deleted ${target.key}.`;
    };
    return {
      title: `Delete ${target.key}?`,
      body: (
        <p>
          It is deleted on all members.{" "}
          {type !== "value" &&
            `The command ${type === "concurrent values" ? "kv undo --multi" : `${type} undo`} brings it back.`}
        </p>
      ),
      action: { text: "Delete", isDestructive: true, run },
    };
  });
}

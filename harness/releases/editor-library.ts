/** `coterie/yjs` of a build, with the copy of Yjs that it needs. */
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import type * as Y from "yjs";
import type { Client } from "../../src/client/client.ts";
import type { TextBinding } from "../../src/yjs.ts";

export type BoundText = { readonly text: Y.Text; readonly binding: TextBinding };

/** Opens a document of the default namespace. If the build is a release, Yjs warns that it is loaded twice. */
export async function openEditorOf(build: string, client: Client, key: string): Promise<BoundText> {
  const yjsFolder = dirname(createRequire(join(build, "package.json")).resolve("yjs"));
  const yjs = (await import(pathToFileURL(join(yjsFolder, "yjs.mjs")).href)) as typeof Y;
  const library = (await import(pathToFileURL(join(build, "src/yjs.ts")).href)) as {
    TextBinding: typeof TextBinding;
  };
  const text = new yjs.Doc().getText();
  const binding = new library.TextBinding({ node: { client }, namespace: "default", key, text });
  await binding.synced;
  return { text, binding };
}

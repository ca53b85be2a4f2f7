// A Tiptap editor that is shared through the local daemon, and keeps what is typed offline in IndexedDB.
// Bundle it for a page, such as with Vite, and open that with a token after the # (docs/guides/web-apps.md).
import { Editor, Extension } from "@tiptap/core";
import { Collaboration } from "@tiptap/extension-collaboration";
import { StarterKit } from "@tiptap/starter-kit";
import { yCursorPlugin } from "@tiptap/y-tiptap";
import { connect } from "coterie/browser";
import { createInitialContent, DocProvider } from "coterie/yjs";
import { IndexeddbPersistence } from "y-indexeddb";
import * as Y from "yjs";

const node = connect({ url: "http://127.0.0.1:8781", token: location.hash.slice(1) });
export const doc = new Y.Doc();
export const cache = new IndexeddbPersistence("minutes", doc);
export const provider = new DocProvider({
  node,
  namespace: "board",
  key: "minutes",
  doc,
});
provider.on("status", ({ status }) => (document.title = `Minutes (${status})`));

const skip = Object.assign(document.createElement("button"), { hidden: true });
skip.addEventListener("click", () => provider.stopWaiting());
document.body.append(skip);
provider.on("waiting", (wait) => {
  skip.hidden = wait === undefined;
  skip.textContent = `Start anyway (${wait?.message})`;
});

provider.once("sync", () =>
  createInitialContent(doc, (draft) => {
    const title = new Y.XmlElement("paragraph");
    title.push([new Y.XmlText("MINUTES")]);
    draft.getXmlFragment("default").push([title]);
  }),
);

const name = new URLSearchParams(location.search).get("name") ?? "Guest";
provider.awareness.setLocalStateField("user", { name, color: "#ffa94d" });
document.head.appendChild(document.createElement("style")).textContent = `
  .ProseMirror-yjs-cursor { position: relative; border-left: 2px solid; }
  .ProseMirror-yjs-cursor > div { position: absolute; bottom: 100%; left: 0; font-size: 11px; white-space: nowrap; }`;

export const editor = new Editor({
  element: document.body,
  extensions: [
    StarterKit.configure({ undoRedo: false }),
    Collaboration.configure({ document: doc }),
    Extension.create({
      name: "carets",
      addProseMirrorPlugins: () => [yCursorPlugin(provider.awareness)],
    }),
  ],
});

// A Tiptap editor that is shared through the local daemon, and keeps what is typed offline in IndexedDB.
// Bundle it for a page, such as with Vite, and open that with a token after the # (docs/guides/web-apps.md).
import { Editor } from "@tiptap/core";
import { Collaboration } from "@tiptap/extension-collaboration";
import { StarterKit } from "@tiptap/starter-kit";
import { connect } from "coterie/browser";
import { DocProvider } from "coterie/yjs";
import { IndexeddbPersistence } from "y-indexeddb";
import * as Y from "yjs";

const node = connect({ url: "http://127.0.0.1:8781", token: location.hash.slice(1) });
export const doc = new Y.Doc();
export const cache = new IndexeddbPersistence("minutes", doc);
export const provider = new DocProvider({ node, namespace: "board", key: "minutes", doc });
provider.on("status", ({ status }) => (document.title = `Minutes (${status})`));

export const editor = new Editor({
  element: document.body,
  extensions: [
    StarterKit.configure({ undoRedo: false }),
    Collaboration.configure({ document: doc }),
  ],
});

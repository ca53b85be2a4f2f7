import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { escapeText, humanAgo } from "../../../../cli/format.ts";
import { useRequest } from "../../../../pages/shared/use-request.ts";
import { replaceAddress, type ViewProps } from "./address.ts";
import { Contents, hasContents } from "./contents.tsx";
import { DocumentEditor, type DocumentName } from "./document-editor.tsx";
import { Explanation } from "./explanation.tsx";
import { firstNamespace } from "./first-namespace.ts";
import { createKey, deleteKey, deletions, editKey } from "./key-forms.tsx";
import { DeletedKey, HistoryButtons } from "./key-history.tsx";
import { expiryText, type Key, type KeyDetails, listKeys, pollMsOf } from "./keys.ts";
import { nameOf } from "./names.ts";
import { Button, Failure, Section } from "./parts.tsx";
import { mayWriteTo } from "./rights.ts";

/** The keys of one namespace. The daemon is asked again when its state has changed. */
export function KeysView({ network, node, members, query }: ViewProps): JSX.Element {
  const [edited, setEdited] = useState<DocumentName>();
  const heldNames = [...network.namespaces.values()]
    .filter(({ copy, isFolder }) => copy !== null && !isFolder)
    .flatMap(({ name, access, setAside }) => (access === "none" ? setAside : [name, ...setAside]));
  const known = [...node.namespaces.map(({ name }) => name), ...heldNames];
  const {
    ns: namespace = firstNamespace(node.namespaces, heldNames),
    prefix = "",
    key: open,
  } = query;
  const isWritable = (name: string): boolean =>
    mayWriteTo(name, node, [...network.namespaces.values()]);
  const mayWrite = isWritable(namespace);
  const show = (change: ViewProps["query"]): void =>
    replaceAddress("keys", { ns: namespace, prefix, ...change });
  return (
    <Section
      title="Keys"
      actions={
        mayWrite && <Button text="New key" act={() => createKey(namespace, prefix, setEdited)} />
      }
    >
      <div class="panel">
        <div class="filters">
          <label>
            Namespace
            <select value={namespace} onChange={(event) => show({ ns: event.currentTarget.value })}>
              {[...new Set([...known, namespace])].map((name) => (
                <option key={name}>{name}</option>
              ))}
            </select>
          </label>
          <label>
            Key begins with
            <input
              type="search"
              value={prefix}
              onInput={(event) => show({ prefix: event.currentTarget.value })}
            />
          </label>
        </div>
        <KeyTable
          key={namespace}
          {...{ namespace, prefix, open, members, mayWrite }}
          digest={node.digest}
          setOpen={(key) => show({ key })}
          edit={(name) => setEdited({ namespace, name })}
        />
      </div>
      {edited !== undefined && (
        <DocumentEditor
          {...edited}
          mayWrite={isWritable(edited.namespace)}
          close={() => setEdited(undefined)}
        />
      )}
    </Section>
  );
}

type KeyTableProps = Omit<KeyDetails, "item"> & {
  readonly prefix: string;
  /** The key whose details are shown. */
  readonly open: string | undefined;
  readonly setOpen: (key: string | undefined) => void;
  /** Opens a document of the namespace in the editor. */
  readonly edit: (name: string) => void;
};

function KeyTable(props: KeyTableProps): JSX.Element {
  const { namespace, prefix, digest, members, mayWrite, open, setOpen } = props;
  const load = (signal: AbortSignal) => listKeys(namespace, prefix, signal);
  const { reply, ...failure } = useRequest(load, [prefix, digest], pollMsOf(namespace));
  if (failure.problem !== undefined) return <Failure {...failure} />;
  if (reply === undefined) return <p>Loading...</p>;
  const sought = open ?? prefix;
  const deleted = sought !== "" && !reply.keys.some(({ key }) => key === sought) && (
    <DeletedKey
      key={sought}
      target={{ ns: namespace, key: sought }}
      {...{ members, digest, mayWrite }}
    />
  );
  if (reply.keys.length === 0) {
    return (
      <>
        {deleted}
        <NoKeys {...props} />
      </>
    );
  }
  return (
    <>
      {deleted}
      <table class="keys">
        <thead>
          <tr>
            <th scope="col">Key</th>
            <th scope="col">Value</th>
            <th scope="col">Written</th>
          </tr>
        </thead>
        {reply.keys.map((item) => {
          const isOpen = open === item.key;
          const toggle = (): void => setOpen(isOpen ? undefined : item.key);
          return (
            <tbody key={`${item.type} ${item.key}`}>
              <KeyRow {...{ item, members, isOpen, toggle }} />
              {isOpen && (
                <tr>
                  <td colSpan={3}>
                    <Details {...props} item={item} digest={`${digest} ${item.writtenAt}`} />
                  </td>
                </tr>
              )}
            </tbody>
          );
        })}
      </table>
      {!reply.isComplete && <p>There are more keys. Enter a prefix to find others.</p>}
    </>
  );
}

function NoKeys({ prefix, mayWrite, edit }: KeyTableProps): JSX.Element {
  if (prefix === "") return <p>This namespace has no keys.</p>;
  return (
    <>
      <p>No key begins with this text.</p>
      {mayWrite && <Button text={`New document “${prefix}”`} act={() => edit(prefix)} />}
    </>
  );
}

/** The elements of sets and items of logs say themselves who wrote them. */
function Details(props: KeyDetails & Pick<KeyTableProps, "edit">): JSX.Element {
  const { item, namespace, members, mayWrite, edit } = props;
  const { key, type } = item;
  const target = { ns: namespace, key };
  return (
    <div class="details">
      <div class="actions">
        {mayWrite && type === "value" && <Button text="Edit" act={() => editKey(target)} />}
        {type === "value" && <HistoryButtons {...{ target, members, mayWrite }} />}
        {mayWrite && type === "doc" && <Button text="Edit" act={() => edit(key)} />}
        {mayWrite && type in deletions && (
          <Button text="Delete" act={() => deleteKey(target, type as keyof typeof deletions)} />
        )}
      </div>
      {hasContents(item) && <Contents {...props} />}
      {type !== "set" && type !== "log" && <Explanation {...props} />}
    </div>
  );
}

type KeyRowProps = {
  readonly item: Key;
  readonly members: KeyDetails["members"];
  readonly isOpen: boolean;
  readonly toggle: () => void;
};

function KeyRow({ item, members, isOpen, toggle }: KeyRowProps): JSX.Element {
  const { key, type, value, author, writtenAt, expiresAt } = item;
  return (
    <tr>
      <th scope="row">
        <button type="button" aria-expanded={isOpen} onClick={toggle}>
          {escapeText(key)}
        </button>
      </th>
      <td>
        <div class={isOpen ? "" : "short"}>
          {type !== "value" && <span class="type">{type}</span>} {value}
        </div>
      </td>
      <td>
        {author !== null && nameOf(author, members)}
        {writtenAt !== null && <small>{humanAgo(writtenAt)}</small>}
        {expiresAt !== undefined && <small>{expiryText(expiresAt)}</small>}
      </td>
    </tr>
  );
}

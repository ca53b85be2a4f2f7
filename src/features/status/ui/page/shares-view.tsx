import type { JSX } from "preact";
import { download } from "../../../../pages/shared/client.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { humanBytes, plural } from "../../../../cli/format.ts";
import { useRequest } from "../../../../pages/shared/use-request.ts";
import type { ShareView } from "../messages.ts";
import { Action, type Submission } from "./actions.ts";
import { linkTo, type Query, type ViewProps } from "./address.ts";
import { client } from "./client.ts";
import { act, openForm } from "./dialogs.tsx";
import { TextField } from "./fields.tsx";
import { byName, hostPath } from "./names.ts";
import { Button, List, Loaded, Row, Section } from "./parts.tsx";

/** A fetch over a slow link takes as long as it takes. */
const timeoutMs = Infinity;

/** Shared files and folders with the number of their copies, or a directory of one. */
export function SharesView({ network, node, query }: ViewProps): JSX.Element {
  const { share } = query;
  if (share !== undefined)
    return <Directory key={linkTo("", query)} {...{ share, query }} home={node.home} />;
  const empty = (
    <>
      Nothing is shared yet.
      {node.mayWrite && (
        <>
          {" "}
          Share a file or folder with <code>coterie share add PATH</code>
        </>
      )}
    </>
  );
  return (
    <Section title="Shares">
      <List empty={empty}>
        {[...network.shares.values()].toSorted(byName).map((each) => (
          <ShareRow key={each.root + each.name} share={each} home={node.home} />
        ))}
      </List>
    </Section>
  );
}

function ShareRow({
  share,
  home,
}: {
  readonly share: ShareView;
  readonly home: string;
}): JSX.Element {
  const { name, root, kind, copies, copiesMin, isHere, isContested } = share;
  const what = isContested ? root : name;
  const detail = (
    <>
      <span class={`status ${copies < copiesMin ? "suspect" : "alive"}`}>
        {copies < copiesMin ? `${copies} of ${copiesMin} copies` : plural(copies, "copy", "copies")}
      </span>{" "}
      · {kind}, {humanBytes(share.bytes)}
      {isHere && " · on this node"}
      {isContested && " · shared twice under this name"}
    </>
  );
  const title = kind === "file" ? name : <a href={linkTo("shares", { share: what })}>{name}</a>;
  return (
    <Row title={title} detail={detail}>
      <GetButton {...{ what, root, name, kind, home }} />
    </Row>
  );
}

type DirectoryProps = { readonly share: string; readonly query: Query; readonly home: string };

function Directory({ share, query, home }: DirectoryProps): JSX.Element {
  const { path = "", offset = "0" } = query;
  const names = path.split("/").filter(Boolean);
  const link = (parts: readonly string[]): string =>
    linkTo("shares", { share, path: parts.join("/") });
  const input = { what: share, query: { path, offset: Number(offset) }, timeoutMs };
  const result = useRequest(
    (signal) => client.request("GET /v1/files/{what}/entries", { ...input, signal }),
    [],
  );
  return (
    <Section title={names.at(-1) ?? share}>
      <p class="trail">
        <a href={linkTo("shares")}>Shares</a>
        {[share, ...names].map((name, depth) => (
          <a key={depth} href={link(names.slice(0, depth))}>
            {name}
          </a>
        ))}
      </p>
      <Loaded result={result} waiting="Loading. A share that is not on this node is fetched first.">
        {({ entries, next }) => (
          <>
            <List empty="This directory is empty.">
              {entries.map(({ name, cid, kind, bytes }) => (
                <Row
                  key={name}
                  title={kind === "folder" ? <a href={link([...names, name])}>{name}</a> : name}
                  detail={bytes === null ? kind : humanBytes(bytes)}
                >
                  {kind !== "symlink" && (
                    <GetButton what={cid} root={cid} {...{ name, kind, home }} />
                  )}
                </Row>
              ))}
            </List>
            {next !== null && (
              <p>
                <a href={linkTo("shares", { ...query, offset: String(next) })}>Next page</a>
              </p>
            )}
          </>
        )}
      </Loaded>
    </Section>
  );
}

type Item = Pick<ShareView, "name" | "kind" | "root"> & {
  /** A share's name, or a CID. */
  readonly what: string;
  readonly home: string;
};

function GetButton(item: Item): JSX.Element {
  const { name, kind } = item;
  if (kind === "folder") return <Button text="Save" of={name} act={() => saveFolder(item)} />;
  return (
    <Button
      text="Download"
      of={name}
      act={() => act(() => downloadFile(item), `Fetching ${name}...`)}
    />
  );
}

async function downloadFile({ what, name }: Item): Promise<string> {
  // the browser would hide why a download fails, so wait here until the first bytes come
  for await (const _ of client.streamBytes("GET /v1/files/{what}", { what })) break;
  await download(`/v1/files/${encodeURIComponent(what)}`, name);
  return `The download of ${name} has started.`;
}

/** Browsers cannot download directories, but the daemon is on the same machine. */
function saveFolder({ what, root, name, home }: Item): void {
  const run = async ({ fields, write }: Submission): Promise<string> => {
    const query = { path: hostPath(fields("path"), home) };
    try {
      await Array.fromAsync(write.stream("POST /v1/files/{what}/get", { what, query }));
    } catch (error) {
      const { code, message, hint = "" } = toCoterieError(error);
      // This dialog has none of the command's flags.
      if (!hint.includes(" -")) throw error;
      const others = "choose another directory; for more options, see: coterie share get --help";
      throw new CoterieError(code, message, { hint: others });
    }
    return `Saved ${name} as ${query.path}.`;
  };
  // another member chose the name, which must not suggest a path such as ~/.ssh
  const suggested = `~/${name.replaceAll(/^\.|[/\\]/g, "_")}`;
  openForm({
    title: `Save ${name} on this machine`,
    body: <TextField label="New directory" name="path" value={suggested} />,
    action: Action.conditional("save share", root, { text: "Save", isStoppable: true, run }),
  });
}

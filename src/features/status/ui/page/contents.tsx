import type { JSX } from "preact";
import { humanAgo } from "../../../../cli/format.ts";
import { useRequest } from "../../../../pages/shared/use-request.ts";
import { client } from "./client.ts";
import { type Key, type KeyDetails, pollMsOf, valueText, type Written } from "./keys.ts";
import { nameOf } from "./names.ts";
import { Failure } from "./parts.tsx";

/** Of a set, a log or a document. */
type Reply = {
  readonly text?: string;
  readonly items?: readonly (Written & { readonly element?: string; readonly position?: string })[];
};

type Target = { readonly ns: string; readonly key: string; readonly signal: AbortSignal };

const itemsMax = 50;
const query = { limit: itemsMax };
/** The first elements of a set, the last items of a log, and the text of a document. */
const loaders: Readonly<Record<string, (target: Target) => Promise<Reply>>> = {
  set: (target) => client.request("GET /v1/set/{ns}/{key}", { ...target, query }),
  log: (target) => client.request("GET /v1/log/{ns}/{key}", { ...target, query }),
  doc: (target) => client.request("GET /v1/doc/{ns}/{key}", target),
};

export function hasContents({ type }: Key): boolean {
  return Object.hasOwn(loaders, type);
}

/** What a key holds whose value does not fit in the table. */
export function Contents({ namespace, item, digest, members }: KeyDetails): JSX.Element {
  const { type, key } = item;
  const load = (signal: AbortSignal) => loaders[type]!({ ns: namespace, key, signal });
  const { reply, ...failure } = useRequest(
    load,
    [namespace, type, key, digest],
    pollMsOf(namespace),
  );
  if (failure.problem !== undefined) return <Failure {...failure} />;
  if (reply === undefined) return <p>Loading...</p>;
  if (reply.text !== undefined) {
    return <pre>{reply.text}</pre>;
  }
  return (
    <ul>
      {reply.items?.map((written) => (
        <li key={written.position ?? written.element}>
          {written.element ?? valueText(written)}
          <small>
            {nameOf(written.author, members)}, {humanAgo(written.writtenAt)}
          </small>
        </li>
      ))}
      {reply.items?.length === itemsMax && <li>At most {itemsMax} are shown here.</li>}
    </ul>
  );
}

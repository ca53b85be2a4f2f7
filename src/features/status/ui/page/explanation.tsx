import type { JSX } from "preact";
import { clockTime, escapeBlock, humanAgo, plural } from "../../../../cli/format.ts";
import { useRequest } from "../../../../pages/shared/use-request.ts";
import { client } from "./client.ts";
import { type KeyDetails, pollMsOf } from "./keys.ts";
import { nameOf } from "./names.ts";
import { Failure } from "./parts.tsx";

const entriesShownMax = 10;

/** How a key got its value: the reason in words, and the writes it is made of. */
export function Explanation({ namespace, item, digest, members }: KeyDetails): JSX.Element {
  const target = { ns: namespace, key: item.key };
  const load = (signal: AbortSignal) => {
    return client.request("GET /v1/explain/{ns}/{key}", { ...target, signal });
  };
  const { reply, ...failure } = useRequest(
    load,
    [namespace, item.key, digest],
    pollMsOf(namespace),
  );
  if (failure.problem !== undefined) return <Failure {...failure} />;
  if (reply === undefined) return <p>Loading...</p>;
  return (
    <>
      {reply.types.map(({ type, why, count, entries }) => (
        <div key={type}>
          <p>{why}</p>
          <ul>
            {entries.slice(0, entriesShownMax).map(({ author, hash, says, writtenAt }) => (
              <li key={hash}>
                {nameOf(author, members)}: {says}
                <small>
                  {humanAgo(writtenAt)}, at {clockTime(writtenAt)}
                </small>
              </li>
            ))}
          </ul>
          {count > entriesShownMax && <p>The newest of {plural(count, "entry", "entries")}.</p>}
        </div>
      ))}
      {reply.lost !== undefined && (
        <div>
          <p>These writes lost to a concurrent one. The history can restore them.</p>
          <ul>
            {reply.lost.map(({ author, stamp, deletes, says, writtenAt }) => (
              <li key={stamp}>
                {nameOf(author, members)}: {deletes ? says : `“${escapeBlock(says)}”`}
                <small>
                  {humanAgo(writtenAt)}, at {clockTime(writtenAt)}
                </small>
              </li>
            ))}
          </ul>
        </div>
      )}
    </>
  );
}

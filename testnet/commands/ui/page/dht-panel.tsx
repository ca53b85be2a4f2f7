/** A node's routing table by bucket, and a lookup with each peer that it asked. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { humanDuration, plural } from "../../../../src/cli/format.ts";
import type { DhtPeer, Lookup, LookupStep } from "../dht-routes.ts";
import type { NodeView } from "../messages.ts";
import type { Dht } from "./use-dht.ts";

type Props = {
  readonly dht: Dht;
  readonly nodes: readonly NodeView[];
  readonly chosen: number;
  readonly choose: (index: number) => void;
};

export function DhtPanel({ dht, nodes, chosen, choose }: Props): JSX.Element {
  const { table, problem, search } = dht;
  const [wanted, setWanted] = useState<number>();
  const others = nodes.filter(({ index }) => index !== chosen);
  const sought = others.find(({ index }) => index === wanted) ?? others.at(-1);
  return (
    <>
      <form
        class="lookup"
        aria-label="Look up a node"
        onSubmit={(event) => {
          event.preventDefault();
          if (sought !== undefined) void dht.lookUp(sought.peerId ?? sought.name);
        }}
      >
        <NodeSelect label="From" nodes={nodes} index={chosen} select={choose} />
        <NodeSelect label="Find" nodes={others} index={sought?.index} select={setWanted} />
        <button type="submit" disabled={sought === undefined}>
          Look up
        </button>
      </form>
      <p aria-live="polite">
        {search?.state === "running" && "Looking..."}
        {problem !== undefined && <span class="problem">{problem} </span>}
        {search?.state === "done" && summaryOf(search.lookup)}
      </p>
      {search?.state === "done" && search.lookup.steps.length > 0 && (
        <Steps steps={search.lookup.steps} />
      )}
      {table !== undefined && <Buckets peers={table} owner={nodes[chosen]?.name ?? ""} />}
    </>
  );
}

type SelectProps = {
  readonly label: string;
  readonly nodes: readonly NodeView[];
  readonly index: number | undefined;
  readonly select: (index: number) => void;
};

function NodeSelect({ label, nodes, index, select }: SelectProps): JSX.Element {
  return (
    <label>
      {label}
      <select value={index} onChange={(event) => select(Number(event.currentTarget.value))}>
        {nodes.map((node) => (
          <option key={node.index} value={node.index}>
            {node.name}
          </option>
        ))}
      </select>
    </label>
  );
}

function nameOf({ name, peerId }: Pick<DhtPeer, "name" | "peerId">): string {
  return name ?? peerId.slice(-8);
}

function summaryOf(lookup: Lookup): string {
  const { steps, connected, wasConnected, rateLimited, tookMs } = lookup;
  const name = nameOf(lookup);
  const asked = `Asked ${plural(steps.length, "peer")} in ${humanDuration(tookMs)}`;
  const limit = rateLimited ? ", until a rate limit ended the search" : "";
  if (!connected) return `${asked}${limit}, and did not reach ${name}.`;
  return `${asked}${limit}; ${name} ${wasConnected ? "was already" : "is now"} connected.`;
}

function answerOf({ addresses, otherPeers }: LookupStep): string {
  if (addresses === null) return "no answer";
  return addresses.length > 0 ? "the address" : plural(otherPeers, "peer");
}

function Steps({ steps }: { readonly steps: readonly LookupStep[] }): JSX.Element {
  return (
    <table class="steps">
      <thead>
        <tr>
          <th scope="col">Hop</th>
          <th scope="col">Asked</th>
          <th scope="col" title="Length of the XOR distance to the node that is sought">
            Distance
          </th>
          <th scope="col">Answer</th>
          <th scope="col" class="number">
            Took
          </th>
        </tr>
      </thead>
      <tbody>
        {steps.map((step, at) => (
          <tr key={at}>
            <td>{step.hop}</td>
            <th scope="row">
              {nameOf(step)}
              {step.namedBy && <small>named by {nameOf(step.namedBy)}</small>}
            </th>
            <td>{step.distanceBits} bits</td>
            <td>{answerOf(step)}</td>
            <td class="number">{humanDuration(step.tookMs)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

type BucketsProps = { readonly peers: readonly DhtPeer[]; readonly owner: string };

function Buckets({ peers, owner }: BucketsProps): JSX.Element {
  const buckets = [...Map.groupBy(peers, ({ bucket }) => bucket)].toSorted(([a], [b]) => a - b);
  return (
    <table class="buckets">
      <caption>
        Routing table of {owner}: {plural(peers.length, "peer")}
        <small>A peer in bucket b2 shares the first 2 bits of its key with {owner}.</small>
      </caption>
      <tbody>
        {buckets.map(([bucket, members]) => (
          <tr key={bucket}>
            <th scope="row">b{bucket}</th>
            <td>
              <ul>
                {members
                  .map(nameOf)
                  .toSorted((a, b) => a.localeCompare(b, "en", { numeric: true }))
                  .map((name, at) => (
                    <li key={at}>{name}</li>
                  ))}
              </ul>
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

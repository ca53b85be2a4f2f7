import type { JSX } from "preact";
import { plural } from "../../../../src/cli/format.ts";
import type { NodeValue, NodeView } from "../messages.ts";
import type { Network } from "./links.ts";
import { sidesOf } from "./sides.ts";
import { ValueChip } from "./values.tsx";

type Selection = ReadonlySet<number>;
type Props = {
  readonly testnet: Network;
  readonly versions: ReadonlyMap<number, string>;
  readonly values: ReadonlyMap<number, NodeValue>;
  readonly selected: Selection;
  readonly select: (nodes: Selection) => void;
};

/** All nodes, in one box for each side of the partition. */
export function Groups({ testnet, versions, values, selected, select }: Props): JSX.Element {
  const isEqual = new Set(versions.values()).size < 2;
  return (
    <div class="groups">
      {sidesOf(testnet).map(({ name, members }) => (
        <fieldset key={name} class="panel">
          <legend>{name}</legend>
          <SelectAll members={members} selected={selected} select={select} />
          <div class="nodes">
            {members.map((node) => (
              <Node
                key={node.index}
                node={node}
                version={isEqual ? undefined : versions.get(node.index)}
                value={values.get(node.index)}
                isSelected={selected.has(node.index)}
                select={(isSelected) => select(changed(selected, [node], isSelected))}
              />
            ))}
          </div>
        </fieldset>
      ))}
    </div>
  );
}

type SelectAllProps = Pick<Props, "selected" | "select"> & {
  readonly members: readonly NodeView[];
};

function SelectAll({ members, selected, select }: SelectAllProps): JSX.Element {
  const isSelected = members.every(({ index }) => selected.has(index));
  return (
    <label class="all">
      <input
        type="checkbox"
        checked={isSelected}
        onChange={() => select(changed(selected, members, !isSelected))}
      />
      Select all
    </label>
  );
}

function changed(before: Selection, nodes: readonly NodeView[], isSelected: boolean): Selection {
  const others = [...before].filter((index) => nodes.every((node) => node.index !== index));
  return new Set(isSelected ? [...others, ...nodes.map(({ index }) => index)] : others);
}

type NodeProps = {
  readonly node: NodeView;
  /** Undefined if all nodes have the same data. */
  readonly version: string | undefined;
  /** Undefined if the node did not answer. */
  readonly value: NodeValue | undefined;
  readonly isSelected: boolean;
  readonly select: (isSelected: boolean) => void;
};

function Node({ node, version, value, isSelected, select }: NodeProps): JSX.Element {
  const { name, state, report } = node;
  return (
    <label class="node">
      <input type="checkbox" checked={isSelected} onChange={() => select(!isSelected)} />
      <span>
        {name}
        <span class={`status ${tones[state]}`}>{state}</span>
        {report !== null && (
          <small>
            sees {plural(report.alive, "node")}
            {version !== undefined && <span>data {version}</span>}
          </small>
        )}
        {state === "running" && report === null && <small>no answer</small>}
        {value !== undefined && <ValueChip value={value} />}
      </span>
    </label>
  );
}

const tones = { running: "alive", paused: "suspect", stopped: "offline", ended: "failed" } as const;

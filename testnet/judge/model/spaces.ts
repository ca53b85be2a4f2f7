/** Opens the kinds of data that a fault test writes to, and waits until the nodes agree on them. */
import { InvalidArgumentError, Option } from "commander";
import { splitList } from "../../../src/cli/options.ts";
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";
import { type WaitOptions, waitUntil } from "../../../src/host/wait.ts";
import { digestGroupText, digestPollMs, waitForConvergence } from "../checkers/convergence.ts";
import { currentDifferenceLines } from "../evidence/differences.ts";
import type { LiveNode, LiveTestnet } from "../../lab/processes/nodes.ts";
import { keyCells } from "./fixed-load.ts";
import { openFolderSpace } from "./folder-space.ts";
import { KeyLoad } from "./key-load.ts";
import { type DataKind, dataKinds, type Space } from "./load.ts";
import { openPrivateSpace, openShardedSpace } from "./private-spaces.ts";

const settleTimeoutMs = 60_000;

export function dataOption(): Option {
  const parse = (text: string): DataKind[] => {
    const words = splitList(text);
    const kinds = dataKinds.filter((kind) => words.includes(kind));
    if (kinds.length > 0 && kinds.length === new Set(words).size) return kinds;
    throw new InvalidArgumentError(`Kinds of data are ${dataKinds.join(", ")}.`);
  };
  return new Option(
    "--data <kinds>",
    `write only to these: ${dataKinds.join(",")} (all)`,
  ).argParser(parse);
}

export function publicSpace(namespace: string): Space<KeyLoad> {
  return {
    kind: "public",
    cells: keyCells(namespace),
    begin: (options) => new KeyLoad({ ...options, kind: "public", namespace }),
    difference: async (nodes) => {
      const { equal, groups } = await waitForConvergence(nodes, { timeoutMs: 0 });
      return equal ? undefined : groups.map(digestGroupText).join("; ");
    },
  };
}

/** The public namespace is called `name`, and the others have their kind appended. Throws `TIMEOUT`. */
export async function openSpaces(
  testnet: LiveTestnet,
  name: string,
  kinds: readonly DataKind[] = dataKinds,
  signal?: AbortSignal,
): Promise<Space[]> {
  const open: Record<DataKind, () => Promise<Space>> = {
    public: () => Promise.resolve(publicSpace(name)),
    private: () => openPrivateSpace(testnet, `@${name}-private`),
    sharded: () => openShardedSpace(testnet, `@${name}-sharded`),
    folder: () => openFolderSpace(testnet, `${name}-folder`),
  };
  const spaces = await Promise.all(kinds.map((kind) => open[kind]()));
  // the public state needs no set-up, and others may be writing to it
  await requireAgreement(
    spaces.filter(({ kind }) => kind !== "public"),
    testnet.live(),
    signal,
  );
  return spaces;
}

/** How long it took; or at the deadline null, and how the nodes differ. */
export type Agreement = {
  readonly agreedMs: number | null;
  readonly difference: string | undefined;
};

export async function waitForAgreement(
  spaces: readonly Space[],
  nodes: readonly LiveNode[],
  options: WaitOptions,
): Promise<Agreement> {
  const startedAt = performance.now();
  let difference: string | undefined;
  const agrees = async (): Promise<boolean> => {
    for (const space of spaces) {
      const found = await space
        .difference(nodes)
        .catch((error: unknown) => toCoterieError(error).message);
      difference = found && `${space.kind}: ${found}`;
      if (difference !== undefined) return false;
    }
    return true;
  };
  const isEqual = await waitUntil(agrees, { everyMs: digestPollMs(nodes), ...options });
  return { agreedMs: isEqual ? performance.now() - startedAt : null, difference };
}

/** Before a fault. Throws `TIMEOUT`. */
export async function requireAgreement(
  spaces: readonly Space[],
  nodes: readonly LiveNode[],
  signal?: AbortSignal,
): Promise<void> {
  const { difference } = await waitForAgreement(spaces, nodes, {
    timeoutMs: settleTimeoutMs,
    everyMs: 100,
    signal,
  });
  if (difference === undefined) return;
  const headline = `no agreement within ${settleTimeoutMs / 1_000} s, without any fault (${difference})`;
  const lines = await currentDifferenceLines(nodes, signal);
  throw new CoterieError("TIMEOUT", [headline, ...lines].join(";\n  "));
}

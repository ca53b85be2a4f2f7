/**
 * Finds the keys and files behind a failed verdict. It lists the digests of one node for each version of the data, two nodes at a time,
 * and then reads only the first few differing values from all nodes.
 */
import { hash } from "node:crypto";
import { join } from "node:path";
import { escapeText, humanCount } from "../../../src/cli/format.ts";
import { toCoterieError } from "../../../src/core/errors.ts";
import { dataTitle } from "../../../src/features/safety/sync/text.ts";
import { testnetLimits } from "../../lab/limits.ts";
import type { LiveNode } from "../../lab/processes/nodes.ts";
import { commonFolders, publicState } from "../verdict/compare.ts";
import type { NodeData } from "../verdict/node-data.ts";
import { readVerdict, remarkLines, type Verdict } from "../verdict/verdict.ts";
import { evidenceText, quoted } from "./evidence.ts";
import { pathsIn, readFileContent } from "./files.ts";
import { type KeyName, readKey, readKeyDigests } from "./keys.ts";

/** Nodes with the same `version` have the same values. */
type Holder = LiveNode & { readonly version: string };

/** The public state, a private namespace or a folder. */
type DataSet = {
  /** As in the remarks of a verdict. */
  readonly title: string;
  readonly holders: readonly Holder[];
  /** By the name of each key or file. */
  digests(holder: Holder): Promise<ReadonlyMap<string, string>>;
  read(holder: Holder, name: string): Promise<string>;
  subject(name: string): string;
};

export const equalKeysLine =
  "all public keys are equal, so the public state differs in members, shares or past writes";

/** Returns escaped lines that say why the nodes do not agree. Rejects only if the signal aborts. */
export async function differenceLines(
  nodes: readonly LiveNode[],
  { answers, differences }: Verdict,
  interrupted?: AbortSignal,
): Promise<string[]> {
  const late = AbortSignal.timeout(testnetLimits.evidenceMsMax);
  const signal = AbortSignal.any([late, interrupted ?? []].flat());
  const differing = dataSetsOf(nodes, answers, signal)
    .filter(({ title }) => differences.some(({ data }) => data === title))
    .slice(0, testnetLimits.remarksShownMax);
  const found = await Promise.all(
    differing.map((set) =>
      evidenceLines(set).catch((error: unknown) => {
        const reason = late.aborted ? "it took too long" : toCoterieError(error).message;
        return [escapeText(`${set.title}: the values were not compared: ${reason}`)];
      }),
    ),
  );
  interrupted?.throwIfAborted();
  return [...remarkLines(differences).map(escapeText), ...found.flat()];
}

/** As `differenceLines`, for a caller that has no verdict. Empty if the daemons report no difference. */
export async function currentDifferenceLines(
  nodes: readonly LiveNode[],
  signal?: AbortSignal,
): Promise<string[]> {
  const options = { timeoutMs: testnetLimits.answerMsMax, ...(signal && { signal }) };
  return differenceLines(nodes, await readVerdict(nodes, options), signal);
}

async function evidenceLines(set: DataSet): Promise<string[]> {
  const { names, isWhole } = await differingNames(set);
  const lines: string[] = [];
  const shown = names.slice(0, testnetLimits.evidenceKeysMax);
  for (const name of shown) {
    const held = await Promise.all(
      set.holders.map(async (holder) => ({
        node: holder.node.index,
        value: await set.read(holder, name),
      })),
    );
    // The nodes may have caught up meanwhile.
    if (held.some(({ value }) => value !== held[0]!.value))
      lines.push(evidenceText({ subject: set.subject(name), held }));
  }
  const more = `${isWhole ? "" : "at least "}${humanCount(names.length - shown.length)} more`;
  if (names.length > shown.length) lines.push(escapeText(`and ${more} in ${set.title}`));
  if (names.length === 0 && set.title === publicState) lines.push(equalKeysLine);
  return lines;
}

/** Stops early once it has more names than are shown. */
async function differingNames(set: DataSet): Promise<{ names: string[]; isWhole: boolean }> {
  const versions = Map.groupBy(set.holders, ({ version }) => version);
  const [first, ...others] = Array.from(versions.values(), ([holder]) => holder!);
  const names = new Set<string>();
  let reference: Promise<ReadonlyMap<string, string>> | undefined;
  for (const other of others) {
    if (names.size > testnetLimits.evidenceKeysMax) return { names: [...names], isWhole: false };
    const [a, b] = await Promise.all([(reference ??= set.digests(first!)), set.digests(other)]);
    for (const [name, digest] of a) if (b.get(name) !== digest) names.add(name);
    for (const name of b.keys()) if (!a.has(name)) names.add(name);
  }
  return { names: [...names], isWhole: true };
}

function dataSetsOf(
  nodes: readonly LiveNode[],
  answers: readonly NodeData[],
  signal: AbortSignal,
): DataSet[] {
  const holder = ({ index }: NodeData, version: string): Holder => {
    return { ...nodes.find(({ node }) => node.index === index)!, version };
  };
  const copies = answers.flatMap((data) =>
    data.namespaces.flatMap(({ id, name, digest }) =>
      digest === null ? [] : { ...holder(data, digest), name, namespace: `${name}.${id}` },
    ),
  );
  // The files on disk can differ although the digests are equal.
  const folders = answers.flatMap((data) =>
    commonFolders(data, answers).map(({ name }) => ({ ...holder(data, data.peerId), name })),
  );
  const everyone = answers.map((data) => holder(data, data.digest));
  return [
    keysOf(publicState, undefined, everyone, signal),
    ...Map.groupBy(copies, ({ namespace }) => namespace)
      .entries()
      .map(([namespace, holders]) => keysOf(holders[0]!.name, namespace, holders, signal)),
    ...Map.groupBy(folders, ({ name }) => name)
      .entries()
      .map(([name, holders]) => filesOf(name, holders, signal)),
  ];
}

/** Without `namespace`, the keys of all public namespaces. */
function keysOf(
  title: string,
  namespace: string | undefined,
  holders: readonly Holder[],
  signal: AbortSignal,
): DataSet {
  const parse = (name: string): KeyName => JSON.parse(name) as KeyName;
  return {
    title,
    holders,
    digests: ({ client }) => readKeyDigests(client, namespace, signal),
    read: ({ client }, name) =>
      readKey(client, { ...parse(name), ...(namespace && { namespace }) }, signal),
    subject: (name) => {
      const found = parse(name);
      return `${found.type} ${quoted(found.key)} in ${namespace ? title : found.namespace}`;
    },
  };
}

function filesOf(name: string, holders: readonly Holder[], signal: AbortSignal): DataSet {
  const title = dataTitle({ kind: "folder", name });
  const rootOf = async ({ client }: Holder): Promise<string> =>
    (await client.request("GET /v1/folders/{name}", { name, signal })).path;
  const ignoredBy = async ({ client }: Holder): Promise<string[]> => {
    const input = { name, query: { scan: true }, signal };
    const { uncoveredPaths = [] } = await client.request("GET /v1/folders/{name}/paths", input);
    return uncoveredPaths.map(({ path }) => path.replace(/\/$/, ""));
  };
  let ignored: Promise<string[][]> | undefined;
  return {
    title,
    holders,
    digests: async (holder) => {
      const skipped = new Set((await (ignored ??= Promise.all(holders.map(ignoredBy)))).flat());
      const root = await rootOf(holder);
      const digests = new Map<string, string>();
      for await (const path of pathsIn(root, skipped))
        digests.set(path, hash("sha1", await readFileContent(join(root, path), signal), "base64"));
      return digests;
    },
    read: async (holder, path) => readFileContent(join(await rootOf(holder), path), signal),
    subject: (path) => `file ${quoted(path)} in ${title}`,
  };
}

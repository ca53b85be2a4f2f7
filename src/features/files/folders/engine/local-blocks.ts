/** The blocks that this node has: in the user's files, in history, and in the index. */
import { isDeepStrictEqual } from "node:util";
import type { BlockRequest } from "../disk/folder-disk.ts";
import { holdersMax } from "../store/block-rows.ts";
import type { EngineDeps } from "./parts.ts";

type LocalBlock = BlockRequest & { readonly bytes: Uint8Array | undefined };

/**
 * Who reads. Only writers get history, since a deletion tells the hash of what it removed. Other members verify what they get, so it is
 * hashed here only if its file may have changed or is in doubt.
 */
type Recipient = "self" | "writer" | "reader";

export function locateBlock(
  { index }: Pick<EngineDeps, "index">,
  hash: string,
  recipient: Recipient = "self",
): LocalBlock | undefined {
  const places: LocalBlock["places"][number][] = [];
  let length = 0;
  for (const { path, id, block } of index.blocks.holders(hash)) {
    const base = index.base(path);
    const isCurrent = base?.id === id;
    if (!isCurrent && recipient === "reader") continue;
    if (block.bytes !== undefined) return { ...block, bytes: block.bytes, places: [] };
    const file = isCurrent ? path : index.pastVersion(path, id)?.file;
    const isTrusted = isCurrent && !base.isRacy && !index.rot.distrusts(path);
    const stat = isTrusted && recipient !== "self" ? base.stat : undefined;
    if (file !== undefined) places.push({ path: file, offset: block.offset, stat });
    length = block.length;
    if (places.length === holdersMax) break;
  }
  return places.length === 0 ? undefined : { hash, length, places, bytes: undefined };
}

/** Call it for a block that none of its places had. The engine then checks those that are files of the folder. */
export function doubtPlaces({ index }: Pick<EngineDeps, "index">, { places }: BlockRequest): void {
  for (const { path } of places) if (index.base(path) !== undefined) index.rot.doubt(path);
}

/** Hashes the block in each of its places, and resolves with true if all have it. */
export async function checkBlock(
  deps: Pick<EngineDeps, "index" | "disk">,
  hash: string,
): Promise<boolean> {
  const { length = 0, places = [] } = locateBlock(deps, hash) ?? {};
  const requests = places.map((place) => ({ hash, length, places: [place] }));
  return (await readOrDoubt(deps, requests)).every((bytes) => bytes !== undefined);
}

export async function readLocalBlocks(
  deps: Pick<EngineDeps, "index" | "disk">,
  hashes: readonly string[],
  recipient: Recipient = "self",
): Promise<(Uint8Array | undefined)[]> {
  const located = hashes.map((hash) => locateBlock(deps, hash, recipient));
  const onDisk = located.flatMap((block) => (block && block.bytes === undefined ? block : []));
  const relocate = (missed: BlockRequest): BlockRequest["places"] =>
    newPlaces(deps, missed, recipient);
  const read = (await readOrDoubt(deps, onDisk, relocate)).values();
  return located.map((block) => block && (block.bytes ?? read.next().value));
}

/** The engine can move a file between the look at the index and the read. So a block that is missed is looked for once more. */
async function readOrDoubt(
  deps: Pick<EngineDeps, "index" | "disk">,
  requests: readonly BlockRequest[],
  relocate?: (request: BlockRequest) => BlockRequest["places"],
): Promise<(Uint8Array | undefined)[]> {
  const results = requests.length === 0 ? [] : await deps.disk.readBlocks(requests);
  const missed = requests.flatMap((request, at) =>
    results[at] === undefined ? { at, request, places: relocate?.(request) ?? [] } : [],
  );
  const moved = missed.filter(({ places }) => places.length > 0);
  const retries = moved.map(({ request, places }) => ({ ...request, places }));
  const again = retries.length === 0 ? [] : await deps.disk.readBlocks(retries);
  for (const [position, { at }] of moved.entries()) results[at] = again[position];
  for (const { at, request } of missed) if (results[at] === undefined) doubtPlaces(deps, request);
  return results;
}

/** The places that a block has got since it was located, including those to which an unfinished change takes its files. */
function newPlaces(
  deps: Pick<EngineDeps, "index">,
  { hash, places }: BlockRequest,
  recipient: Recipient,
): BlockRequest["places"] {
  return (locateBlock(deps, hash, recipient)?.places ?? [])
    .map(({ path, offset }) => ({ path: destinationOf(deps, path) ?? path, offset }))
    .filter(({ path }) => !places.some((tried) => tried.path === path));
}

/** The two paths of a rename have intents with one id. */
function destinationOf({ index }: Pick<EngineDeps, "index">, path: string): string | undefined {
  const { history, id } = index.intents.get(path) ?? {};
  if (history !== undefined || id === undefined) return history;
  return index.intents
    .entries()
    .find(([other, each]) => other !== path && isDeepStrictEqual(each.id, id))?.[0];
}

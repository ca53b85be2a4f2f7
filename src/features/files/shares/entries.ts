/** Lists a directory of a shared folder. */
import type { CID } from "multiformats/cid";
import { type Static, Type } from "typebox";
import { Count } from "../../../api/schema.ts";
import { CoterieError, quotePath } from "../../../core/errors.ts";
import { blockCodecs } from "../transfer/cid.ts";
import { readCar } from "./dag/car.ts";
import type { Shares } from "./shares.ts";
import { fileLimits } from "./limits.ts";
import { badDag, type FolderLink, type ReadBlock, readFolder, readNode } from "./dag/unixfs.ts";

const pageEntries = 100;
const entriesMax = 100_000;

export const EntriesQuery = Type.Object(
  {
    path: Type.Optional(
      Type.String({
        maxLength: fileLimits.pathBytesMax,
        description: "path of a directory in the folder, with /",
      }),
    ),
    offset: Type.Optional(Type.Integer({ minimum: 0, description: "entries to skip" })),
  },
  { additionalProperties: false },
);

const Entry = Type.Object({
  name: Type.String(),
  cid: Type.String(),
  kind: Type.Enum(["file", "folder", "symlink"]),
  bytes: Type.Union([Count, Type.Null()], { description: "size of a file" }),
});

export const FolderEntries = Type.Object(
  {
    entries: Type.Array(Entry, { description: `${pageEntries} at most, by name` }),
    next: Type.Union([Count, Type.Null()], { description: "the offset of the next page" }),
  },
  { title: "FolderEntries" },
);

type Source = Pick<Shares, "resolve" | "exportCar">;
type Link = Pick<FolderLink, "cid" | "name"> & Partial<FolderLink>;

/** Throws `NOT_FOUND`, `BAD_REQUEST` for a file, `TOO_LARGE`, and what a fetch throws. */
export async function listEntries(
  shares: Source,
  nameOrCid: string,
  { path = "", offset = 0 }: Static<typeof EntriesQuery>,
  signal: AbortSignal,
): Promise<Static<typeof FolderEntries>> {
  const read = blockReader(shares);
  let links = await linksOf(read, shares.resolve(nameOrCid), signal);
  for (const name of path.split("/").filter(Boolean)) {
    const link = links.find((each) => each.name === name);
    if (link === undefined)
      throw new CoterieError("NOT_FOUND", `the share has no ${quotePath(path)}`);
    links = await linksOf(read, link.cid, signal);
  }
  const end = offset + pageEntries;
  const page = links.toSorted((a, b) => (a.name < b.name ? -1 : 1)).slice(offset, end);
  const entries = await Promise.all(page.map((link) => entryOf(read, link, signal)));
  return { entries, next: end < links.length ? end : null };
}

/** An export begins with its root block. */
function blockReader(shares: Source): ReadBlock {
  return async (cid, signal) => {
    for await (const item of readCar(shares.exportCar(cid.toString(), signal))) {
      if (item.kind === "block") return item.bytes;
    }
    throw badDag(cid, "it has no block");
  };
}

export async function linksOf(read: ReadBlock, cid: CID, signal: AbortSignal): Promise<Link[]> {
  const node = await readNode(read, cid, signal);
  if (node.kind === "file" || node.kind === "symlink") {
    throw new CoterieError("BAD_REQUEST", `this is a ${node.kind}, not a folder`);
  }
  const links: Link[] = [];
  for await (const link of readFolder(read, node, signal)) {
    if (links.push(link) <= entriesMax) continue;
    throw new CoterieError("TOO_LARGE", `the directory has more than ${entriesMax} entries`, {
      hint: "write it to the disk with: coterie share get NAME",
    });
  }
  return links;
}

async function entryOf(
  read: ReadBlock,
  { name, cid, tsize }: Link,
  signal: AbortSignal,
): Promise<Static<typeof Entry>> {
  const entry = { name, cid: cid.toString() };
  if (cid.code === blockCodecs.raw && tsize) return { ...entry, kind: "file", bytes: tsize };
  const node = await readNode(read, cid, signal);
  if (node.kind === "file") return { ...entry, kind: "file", bytes: node.size };
  return { ...entry, kind: node.kind === "symlink" ? "symlink" : "folder", bytes: null };
}

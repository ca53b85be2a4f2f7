/** Real daemons of one test: laptops, and the untrusted member `vps`, which has room for sealed copies. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import type { SealedCopy } from "../../../../src/features/files/keepers/schema.ts";
import { ifPresent } from "../../../../src/host/files.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";

export type KeeperGroup = Awaited<ReturnType<typeof keeperGroup>>;

/** All are running afterwards. The first laptop is the owner, and the others are admins. */
export async function keeperGroup(
  laptops: readonly string[],
  builds: Readonly<Record<string, string>> = {},
) {
  const group = await namedDaemons(laptops, builds);
  const { daemons, folder, run, start, untilPrints } = group;
  // `sync` counts a sealed copy only afterwards.
  const rootKey = await run(laptops[0]!, "network root-key");
  const { ticket } = await daemons
    .get(laptops[0]!)!
    .client.request("POST /v1/invite", { query: { untrusted: true } });
  await run("vps", "config set keeper.quota 1GiB");
  await start("vps", ["--name", "vps", "--join", ticket]);
  await Promise.all(laptops.map((name) => untilPrints(name, "--json members", '"name":"vps"')));

  const copiesOn = async (name: string): Promise<SealedCopy[]> =>
    (await daemons.get(name)!.client.request("GET /v1/keepers")).keepers;
  /** Waits until the laptop has no round due for any of its sealed copies. */
  const untilSettled = (name: string): Promise<void> =>
    expect
      .poll(async () => new Set((await copiesOn(name)).map(({ isSettled }) => isSettled)), soon)
      .toEqual(new Set([true]));
  /** A laptop's directory of the folder `notes`. */
  const notesOf = (name: string): string => join(folder, `${name}-notes`);
  /** The paths of the keeper's commits and objects. */
  const sealedFiles = (): string[] => filesUnder(join(folder, "vps", "sealed"));
  return { ...group, copiesOn, untilSettled, notesOf, rootKey, sealedFiles };
}

export function filesUnder(directory: string): string[] {
  return ifPresent(() => readdirSync(directory, { recursive: true, withFileTypes: true }), [])
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .toSorted();
}

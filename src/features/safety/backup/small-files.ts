/** Checks that a restored node could read the small files of a backup. Those of plugins may have any format. */
import { basename } from "node:path";
import { parseToml } from "../../../config/file.ts";
import { badFormat } from "../../../core/codec.ts";
import { type Identity, identityFromSeed, parseKeyFile } from "../../../core/identity.ts";
import { parseNetworkFile } from "../../../core/network-file.ts";
import { dataDirPaths } from "../../../host/data-dir/data-dir.ts";
import { lastingFiles } from "../../../host/data-dir/file-checksums.ts";
import { decodeGrant } from "../../../trust/statement.ts";
import type { BackupInfo } from "./format.ts";

const lastingNames = new Set(lastingFiles(dataDirPaths("")).map((path) => basename(path)));
/** Of a key, and of any file that a passphrase protects. */
const keyForm = /^coterie-[a-z]+-v1(?: [0-9a-f]+)+\n?$/;

function isMalformed(name: string, text: string): boolean {
  if (!lastingNames.has(name) || keyForm.test(text)) return false;
  try {
    if (name.endsWith(".toml")) parseToml({ path: name, text });
    else JSON.parse(text);
    return false;
  } catch {
    return true;
  }
}

/** Returns the names of the files with invalid syntax. */
export function malformedIn(files: ReadonlyMap<string, string>): string[] {
  return [...files].flatMap(([name, text]) => (isMalformed(name, text) ? name : []));
}

/** The identity in the files. Throws unless identity and network are those that the info names. */
export function checkIdentityFiles(
  files: ReadonlyMap<string, string>,
  { peerId, network }: Pick<BackupInfo, "peerId" | "network">,
): Identity {
  const textOf = (name: string): string => files.get(name) ?? badFormat(`no ${name}`);
  const identity = identityFromSeed(parseKeyFile("identity", textOf("identity.key")));
  if (identity.peer !== peerId) badFormat("identity.key belongs to another node");
  const { keys, grant } = parseNetworkFile(textOf("network.json"));
  if (keys.id.toHex() !== network.id) badFormat("network.json belongs to another network");
  if (grant !== undefined) decodeGrant(grant, keys.id);
  return identity;
}

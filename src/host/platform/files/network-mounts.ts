import fs from "node:fs";
import { isLinux } from "../os.ts";

/** NFS, SMB, CIFS, SMB2, 9P and Ceph, as in linux/magic.h. */
const networkTypes = new Set([0x6969, 0x517b, 0xff534d42, 0xfe534d42, 0x01021997, 0x00c36400]);

/** Only Linux has stable numbers for the types. Such a mount accepts a watch, but does not report what other machines change. */
export function isNetworkMount(path: string): boolean {
  return isLinux && networkTypes.has(fs.statfsSync(path).type);
}

export const networkMountWarning =
  "the data directory is on a network file system, where unreliable locks can corrupt the store";

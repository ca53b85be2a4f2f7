import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ifPresent } from "../../../src/host/files.ts";
import type { NodeRecord } from "../record/schema.ts";
import { addressOf } from "./namespaces.ts";

const script = 'hostname "$1" && mount -n --bind "$2" /etc/hosts; shift 2; exec "$@"';

const readOrEmpty = (path: string): string => ifPresent(() => readFileSync(path, "utf8"), "");

/** Words before a command that make the node's name its host name, and let it resolve the names of all nodes. */
export function hostNameWords(node: NodeRecord, nodes: readonly NodeRecord[]): string[] {
  const file = join(node.dataDir, "hosts");
  const lines = nodes.map((each) => `${addressOf(each)} ${each.name}\n`);
  // A command that runs on a node finds these lines in /etc/hosts already.
  const others = readOrEmpty("/etc/hosts").replaceAll(/^10\.77\.\S+ node-\d+\n/gm, "");
  const hosts = lines.join("") + others;
  if (readOrEmpty(file) !== hosts) writeFileSync(file, hosts); // in place: running programs have it mounted
  return ["unshare", "--uts", "--mount", "sh", "-c", script, "sh", node.name, file];
}

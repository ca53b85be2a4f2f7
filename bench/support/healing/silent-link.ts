/** Two network namespaces, one for each half of a group. Cutting their link drops packets and closes no connection. Needs nftables. */
import { runIn, startNamespace } from "../namespaces.ts";
import type { Link } from "./split-group.ts";

export type Side = { readonly pid: number; readonly ip: string };
type SilentLink = Link & { sideOf(index: number): Side };

export async function startSilentLink(
  stack: AsyncDisposableStack,
  size: number,
): Promise<SilentLink> {
  const left = { pid: await startNamespace(stack), ip: "10.0.0.1" };
  const right = { pid: await startNamespace(stack), ip: "10.0.0.2" };
  const onBothSides = (scriptFor: (ip: string) => string): void => {
    for (const { pid, ip } of [left, right]) runIn(pid, scriptFor(ip));
  };
  runIn(left.pid, `ip link add eth0 type veth peer name eth0 netns ${right.pid}`);
  onBothSides((ip) => `ip address add ${ip}/24 dev eth0; ip link set eth0 up`);
  return {
    sideOf: (index) => (index < Math.floor(size / 2) ? left : right),
    cut: async () => onBothSides(dropScript),
    restore: async () => onBothSides(() => "nft delete table inet split"),
  };
}

/** Packets are dropped on arrival, since Serf suspects nobody if its own send fails. A side still hears its own multicasts. */
function dropScript(ownIp: string): string {
  return `nft 'add table inet split
    add chain inet split in { type filter hook input priority 0; }
    add rule inet split in ip saddr ${ownIp} accept
    add rule inet split in iifname != lo drop'`;
}

/** Sends IPv6 datagrams to all nodes by multicast, and to the link-local address of each that it has heard. Prints what arrives. */
import { createSocket } from "node:dgram";

const port = 9_000;
const index = process.env["COTERIE_INDEX"]!;
const peers = new Set<string>();
const socket = createSocket("udp6").bind(port);
const send = (kind: string, address: string): void =>
  socket.send(`${index} ${kind}`, port, address, () => undefined); // The node may have no address.

socket.on("message", (message, { address }) => {
  if (String(message).startsWith(index)) return;
  peers.add(address);
  console.log(String(message));
});
setInterval(() => {
  console.log("round");
  send("multicast", "ff02::1%eth0");
  for (const peer of peers) send("unicast", peer);
}, 50);

/** The IPv4 and TCP headers of a packet inside of VXLAN (RFC 7348), as far as the switch needs them. */

/** Of VXLAN and Ethernet, in front of the IP header. */
export const outerBytes = 8 + 14;
const tcpProtocol = 6;
const udpProtocol = 17;
const tcpHeaderBytes = 20;
const resetFlag = 0x04;
const ackFlag = 0x10;

/** The destination address, as four numbers. */
export function destinationOf(packet: Buffer): string {
  return packet.subarray(outerBytes + 16, outerBytes + 20).join(".");
}

export type Endpoint = { readonly address: string; readonly port: number };

/** The ends of a TCP segment or UDP datagram; undefined for other packets. */
export function readEndpoints(
  packet: Buffer,
):
  | { readonly protocol: number; readonly source: Endpoint; readonly destination: Endpoint }
  | undefined {
  const protocol = packet.readUInt8(outerBytes + 9);
  if (protocol !== tcpProtocol && protocol !== udpProtocol) return undefined;
  const start = transportOffset(packet);
  const address = (at: number): string => packet.subarray(at, at + 4).join(".");
  return {
    protocol,
    source: { address: address(outerBytes + 12), port: packet.readUInt16BE(start) },
    destination: { address: address(outerBytes + 16), port: packet.readUInt16BE(start + 2) },
  };
}

export function writeSource(packet: Buffer, { address, port }: Endpoint): void {
  packet.set(address.split(".").map(Number), outerBytes + 12);
  packet.writeUInt16BE(port, transportOffset(packet));
}

export function writeDestination(packet: Buffer, { address, port }: Endpoint): void {
  packet.set(address.split(".").map(Number), outerBytes + 16);
  packet.writeUInt16BE(port, transportOffset(packet) + 2);
}

/** Addresses a packet to the device of a node. */
export function writeMac(packet: Buffer, mac: Uint8Array): void {
  packet.set(mac, 8);
}

function transportOffset(packet: Buffer): number {
  return outerBytes + 4 * (packet.readUInt8(outerBytes) & 0x0f);
}

/** Names the connection of a TCP segment with data; undefined for other packets. */
export function connectionOf(packet: Buffer): string | undefined {
  const tcp = tcpOffset(packet);
  if (tcp === undefined) return undefined;
  const hasData = packet.length > tcp + 4 * (packet.readUInt8(tcp + 12) >> 4);
  return hasData ? packet.toString("latin1", tcp, tcp + 4) : undefined;
}

/**
 * Writes the checksums of IP, TCP and UDP. The kernel leaves the latter to the network card, which none of these packets ever passes.
 */
export function writeChecksums(packet: Buffer): void {
  const protocol = packet.readUInt8(outerBytes + 9);
  const start = transportOffset(packet);
  packet.writeUInt16BE(0, outerBytes + 10);
  packet.writeUInt16BE(finish(sumOf(packet, outerBytes, start)), outerBytes + 10);
  const end = outerBytes + packet.readUInt16BE(outerBytes + 2);
  const field = start + (protocol === tcpProtocol ? 16 : 6);
  const isFragment = (packet.readUInt16BE(outerBytes + 6) & 0x3fff) !== 0;
  if ((protocol !== tcpProtocol && protocol !== udpProtocol) || isFragment) return;
  packet.writeUInt16BE(0, field);
  const length = end - start;
  let sum = protocol + length + sumOf(packet, outerBytes + 12, outerBytes + 20);
  sum += sumOf(packet, start, end);
  packet.writeUInt16BE(finish(sum) || 0xffff, field);
}

function tcpOffset(packet: Buffer): number | undefined {
  const isTcp = packet.length > outerBytes + 20 && packet.readUInt8(outerBytes + 9) === tcpProtocol;
  return isTcp ? transportOffset(packet) : undefined;
}

/** Resets for both ends of the connection of a TCP segment: one in its place, and one back to its sender. */
export function resetsFor(segment: Buffer): { readonly onward: Buffer; readonly back: Buffer } {
  const tcp = tcpOffset(segment)!;
  const sequence = segment.readUInt32BE(tcp + 4);
  const acknowledged = segment.readUInt32BE(tcp + 8);
  const reset = (isBack: boolean): Buffer => {
    const packet = Buffer.alloc(outerBytes + 20 + tcpHeaderBytes);
    segment.copy(packet, 0, 0, outerBytes + 20);
    if (isBack) {
      segment.copy(packet, 8, 14, 20); // MAC addresses
      segment.copy(packet, 14, 8, 14);
      segment.copy(packet, outerBytes + 12, outerBytes + 16, outerBytes + 20); // IP addresses
      segment.copy(packet, outerBytes + 16, outerBytes + 12, outerBytes + 16);
    }
    const header = outerBytes + 20;
    packet.writeUInt16BE(segment.readUInt16BE(isBack ? tcp + 2 : tcp), header);
    packet.writeUInt16BE(segment.readUInt16BE(isBack ? tcp : tcp + 2), header + 2);
    packet.writeUInt32BE(isBack ? acknowledged : sequence, header + 4);
    packet.writeUInt32BE(isBack ? sequence : acknowledged, header + 8);
    packet.writeUInt8((tcpHeaderBytes / 4) << 4, header + 12);
    packet.writeUInt8(resetFlag | ackFlag, header + 13);
    writeIpHeader(packet);
    writeChecksums(packet);
    return packet;
  };
  return { onward: reset(false), back: reset(true) };
}

function writeIpHeader(packet: Buffer): void {
  const ip = packet.subarray(outerBytes, outerBytes + 20);
  ip.writeUInt8(0x45, 0); // without options
  ip.writeUInt16BE(20 + tcpHeaderBytes, 2);
}

/** The ones' complement sum of RFC 1071, before it is folded. */
function sumOf(bytes: Buffer, start: number, end: number): number {
  let sum = 0;
  for (let at = start; at + 1 < end; at += 2) sum += (bytes[at]! << 8) + bytes[at + 1]!;
  return (end - start) % 2 === 0 ? sum : sum + (bytes[end - 1]! << 8);
}

function finish(sum: number): number {
  let folded = sum;
  while (folded > 0xffff) folded = (folded & 0xffff) + Math.floor(folded / 0x10000);
  return ~folded & 0xffff;
}

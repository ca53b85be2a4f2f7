/**
 * A private network: its id and secret, the file in which a node keeps them, and the tickets with which others join.
 *
 * The id is SHA-256(tag "coterie/network", root public key, nonce). It does not depend on the secret, and anyone who has
 * the root key and the nonce can verify it. The secret of the current epoch protects connections and can be rotated.
 *
 * A ticket contains the secret key of an invitation (trust/invitation.ts). It is one word, so that it survives chats and
 * terminals:
 *
 *     "coterie1" base32(version 1, length 2, payload, checksum 6)
 *
 * The length distinguishes a truncated ticket from a damaged one, in all versions. Peers are listed apart from their
 * addresses because a node usually has several. Layout: docs/formats.md.
 */
import { base32 } from "multiformats/bases/base32";
import {
  badFormat,
  concatBytes,
  decodeUtf8,
  encodeUtf8,
  BinaryReader,
  BinaryWriter,
} from "./codec.ts";
import { fromHex, toHex } from "./hex.ts";
import { equals } from "uint8arrays/equals";
import { CoterieError, toCoterieError } from "./errors.ts";
import { domainTag, type Identity, identityFromSeed, sha256 } from "./identity.ts";
import { authorBytes, isPeerId, peerIdOf, publicKeyOf } from "./ids.ts";
import { limits } from "./limits.ts";
import { nameProblem } from "./names.ts";
import type { NetworkKeys, PeerId } from "./ports.ts";

const networkIdBytes = 32;
export const networkSecretBytes = 32;
export const networkNonceBytes = 16;
export const invitationSecretBytes = 32;
export const epochMax = 0xffff_ffff;

/** The input of the hash that is the network id. */
export type NetworkOrigin = { readonly rootPublicKey: Uint8Array; readonly nonce: Uint8Array };

/** The network as a node stores it. */
export type NetworkRecord = {
  readonly keys: NetworkKeys;
  /** The grant that proves this node's membership, as encoded by trust/statement.ts; undefined until it is admitted. */
  readonly grant: Uint8Array | undefined;
  /** Secret key of the invitation with which it joins; undefined once it has a grant. */
  readonly invitation: Uint8Array | undefined;
};

export function networkIdOf(origin: NetworkOrigin): Uint8Array {
  const message = concatBytes(domainTag("coterie/network"), origin.rootPublicKey, origin.nonce);
  return new Uint8Array(sha256(message));
}

/** Creates a network with epoch 1. The options need fresh random bytes: 32 for `rootSeed` and `secret`, 16 for `nonce`. */
export function createNetwork(options: {
  readonly name: string;
  readonly rootSeed: Uint8Array;
  readonly secret: Uint8Array;
  readonly nonce: Uint8Array;
}): { keys: NetworkKeys; origin: NetworkOrigin; rootKey: Identity } {
  const rootKey = identityFromSeed(options.rootSeed);
  const origin = { rootPublicKey: rootKey.publicKey, nonce: options.nonce.slice() };
  const keys = {
    id: networkIdOf(origin),
    name: options.name,
    secret: options.secret.slice(),
    epoch: 1,
  };
  return { keys: checkNetworkKeys(keys), origin, rootKey };
}

const networkFileFormat = 1;
const networkFileFields = ["format", "id", "name", "epoch", "secret"];
const membershipFields = ["grant", "invitation"] as const;

/** Returns the content of `network.json`: a JSON object with bytes in hexadecimal. */
export function formatNetworkFile(record: NetworkRecord): string {
  const { keys, grant, invitation } = checkNetworkRecord(record);
  const fields = {
    format: networkFileFormat,
    id: toHex(keys.id),
    name: keys.name,
    epoch: keys.epoch,
    secret: toHex(keys.secret),
    ...(grant && { grant: toHex(grant) }),
    ...(invitation && { invitation: toHex(invitation) }),
  };
  return `${JSON.stringify(fields, undefined, 2)}\n`;
}

/** Throws `STORE_VERSION` or `BAD_FORMAT` for anything that `formatNetworkFile` does not write. The message never quotes the secret. */
export function parseNetworkFile(text: string): NetworkRecord {
  const fields = parseObject(text);
  const { format } = fields;
  if (typeof format === "number" && format > networkFileFormat) {
    const message = `its format is ${format}, this version reads ${networkFileFormat}`;
    throw new CoterieError("STORE_VERSION", message, {
      hint: "install a newer version of Coterie",
    });
  }
  if (Object.hasOwn(fields, "ownerPublicKey")) {
    const hint = "to migrate it, run: coterie up";
    throw new CoterieError("STORE_VERSION", "an earlier release wrote it", { hint });
  }
  if (format !== networkFileFormat) {
    badFormat(
      `its format is ${JSON.stringify(fields["format"])}, this version reads ${networkFileFormat}`,
    );
  }
  const expected: readonly string[] = [...networkFileFields, ...membershipFields];
  const missing = networkFileFields.find((field) => !Object.hasOwn(fields, field));
  if (missing !== undefined) badFormat(`field "${missing}" is missing`);
  const unknown = Object.keys(fields).find((field) => !expected.includes(field));
  if (unknown !== undefined) badFormat(`field ${JSON.stringify(unknown)} is unknown`);
  const [grant, invitation] = membershipFields.map((field) =>
    Object.hasOwn(fields, field) ? readHexField(fields, field) : undefined,
  );
  const keys = {
    id: readHexField(fields, "id"),
    name: typeof fields["name"] === "string" ? fields["name"] : badFormat("its name is not text"),
    secret: readHexField(fields, "secret"),
    epoch:
      typeof fields["epoch"] === "number" ? fields["epoch"] : badFormat("its epoch is no number"),
  };
  return checkNetworkRecord({ keys, grant, invitation });
}

export function parseObject(text: string): Record<string, unknown> {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    badFormat("it is not JSON"); // the parser's own message would quote the secret
  }
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    badFormat("it is not a JSON object");
  }
  return value as Record<string, unknown>;
}

function readHexField(fields: Record<string, unknown>, field: string): Uint8Array {
  const text = fields[field];
  if (typeof text !== "string" || !/^(?:[0-9a-f]{2})+$/.test(text)) {
    return badFormat(`field "${field}" is not lower-case hexadecimal`);
  }
  return fromHex(text);
}

/** Throws `BAD_FORMAT` if a length, the name or the epoch is invalid. */
function checkNetworkKeys(keys: NetworkKeys): NetworkKeys {
  const problem = nameProblem(keys.name);
  if (problem !== undefined) badFormat(`network name: ${problem}`);
  if (keys.id.length !== networkIdBytes) badFormat(`a network id has ${networkIdBytes} bytes`);
  if (keys.secret.length !== networkSecretBytes) {
    badFormat(`a network secret has ${networkSecretBytes} bytes`);
  }
  if (!Number.isInteger(keys.epoch) || keys.epoch < 1 || keys.epoch > epochMax) {
    badFormat(`an epoch is a whole number from 1 to ${epochMax}`);
  }
  return keys;
}

function checkNetworkRecord(record: NetworkRecord): NetworkRecord {
  checkNetworkKeys(record.keys);
  const { invitation } = record;
  if (invitation !== undefined && invitation.length !== invitationSecretBytes) {
    badFormat(`the secret key of an invitation has ${invitationSecretBytes} bytes`);
  }
  return record;
}

const ticketPrefix = "coterie1";
const ticketVersion = 1;
const ticketHeaderBytes = 3;
const ticketChecksumBytes = 6;
const badTicketHint = "copy the whole ticket again, or ask an admin for a new one";

export type Ticket = {
  readonly network: NetworkKeys;
  /** Secret key of an invitation, 32 bytes. */
  readonly invitation: Uint8Array;
  /** 0 to 8 multiaddrs that end in `/p2p/<peer id>`. */
  readonly addresses: readonly string[];
};

type TicketAddress = { readonly transport: string; readonly peer: PeerId };

function badTicket(reason: string): never {
  throw new CoterieError("BAD_TICKET", reason, { hint: badTicketHint });
}

/** Splits `/ip4/192.0.2.1/tcp/4001/p2p/12D3Koo...` before its last `/p2p/`; undefined if it is not valid in a ticket. */
function splitAddress(address: string): TicketAddress | undefined {
  const at = address.lastIndexOf("/p2p/");
  if (at < 1) return undefined;
  const transport = address.slice(0, at);
  const peer = address.slice(at + "/p2p/".length);
  if (transport.length > limits.ticketAddressBytesMax) return undefined;
  return /^\/[\x21-\x7e]+$/.test(transport) && isPeerId(peer) ? { transport, peer } : undefined;
}

/** Returns true for printable ASCII that begins with "/" and ends in an Ed25519 peer id. */
export function isTicketAddress(address: string): boolean {
  return splitAddress(address) !== undefined;
}

/** Throws `BAD_TICKET` if the network or an address is invalid. */
export function encodeTicket(ticket: Ticket): string {
  const payload = encodePayload(ticket);
  const body = new BinaryWriter().u8(ticketVersion).u16(payload.length).bytes(payload).finish();
  return ticketPrefix + base32.baseEncode(concatBytes(body, ticketChecksum(body)));
}

/** Throws `BAD_TICKET` with the reason. Ignores spaces, line breaks and quotes around and inside the ticket. */
export function decodeTicket(text: string): Ticket {
  const bytes = decodeWord(text);
  const body = bytes.subarray(0, -ticketChecksumBytes);
  if (!equals(ticketChecksum(body), bytes.subarray(-ticketChecksumBytes))) {
    badTicket("the ticket is damaged: its checksum does not match");
  }
  if (body[0] !== ticketVersion) {
    badTicket(
      `the ticket is of version ${body[0]}; this Coterie reads version ${ticketVersion}: update it`,
    );
  }
  return decodePayload(body.subarray(ticketHeaderBytes));
}

function ticketChecksum(body: Uint8Array): Uint8Array {
  return sha256(concatBytes(domainTag("coterie/ticket"), body)).subarray(0, ticketChecksumBytes);
}

function charsFor(bytes: number): number {
  return Math.ceil((bytes * 8) / 5);
}

/** Returns all bytes, including the checksum, after checking their number against the length in the header. */
function decodeWord(text: string): Uint8Array {
  if (text.length > limits.ticketCharsMax) badTicket("this is too long to be a ticket");
  const word = text.replace(/[\s\u200b"'`“”‘’«»<>]+/g, "").toLowerCase();
  if (word === "") badTicket("the ticket is empty");
  if (!word.startsWith(ticketPrefix)) {
    if (ticketPrefix.startsWith(word)) badTicket("the ticket is cut short");
    badTicket(`this is not a Coterie ticket: it does not begin with "${ticketPrefix}"`);
  }
  const digits = word.slice(ticketPrefix.length);
  const wrong = /[^a-z2-7]/u.exec(digits)?.[0];
  if (wrong !== undefined) {
    badTicket(`the ticket is damaged: ${JSON.stringify(wrong)} is in no ticket`);
  }
  const wanted = digits.length < 8 ? Infinity : expectedChars(digits);
  if (digits.length < wanted) badTicket("the ticket is cut short");
  if (digits.length > wanted) badTicket("the ticket is damaged: it has characters too many");
  return decodeDigits(digits);
}

function expectedChars(digits: string): number {
  const header = new BinaryReader(decodeDigits(digits.slice(0, 8)));
  header.u8();
  return charsFor(ticketHeaderBytes + header.u16() + ticketChecksumBytes);
}

function decodeDigits(digits: string): Uint8Array {
  try {
    return base32.baseDecode(digits);
  } catch {
    return badTicket("the ticket is damaged: its last character is wrong");
  }
}

function encodePayload(ticket: Ticket): Uint8Array {
  const { network } = ticket;
  if (ticket.invitation.length !== invitationSecretBytes) badTicket("a ticket has a secret key");
  if (ticket.addresses.length > limits.ticketAddressesMax) {
    badTicket(`a ticket has at most ${limits.ticketAddressesMax} addresses`);
  }
  const addresses = ticket.addresses.map(
    (text) => splitAddress(text) ?? badTicket("a ticket cannot carry one of the addresses"),
  );
  const peers = [...new Set(addresses.map(({ peer }) => peer))];
  const out = new BinaryWriter();
  out.bytes(checkTicketNetwork(network).id).u32(network.epoch).bytes(network.secret);
  out.prefixed(encodeUtf8(network.name)).bytes(ticket.invitation).u8(peers.length);
  for (const peer of peers) out.bytes(publicKeyOf(peer));
  out.u8(addresses.length);
  for (const { transport, peer } of addresses) {
    out.u8(peers.indexOf(peer)).prefixed(encodeUtf8(transport));
  }
  return out.finish();
}

function decodePayload(payload: Uint8Array): Ticket {
  let ticket: Ticket;
  try {
    ticket = readPayload(new BinaryReader(payload));
  } catch (error) {
    // its checksum matched, and 4c7cefb used the same version for tickets without an invitation
    return badTicket(
      `the ticket is malformed, or from a member that is not upgraded yet: ${toCoterieError(error).message}`,
    );
  }
  // each ticket has only one encoding: peers in the order of first use, and none unused
  if (!equals(encodePayload(ticket), payload)) badTicket("the ticket is malformed");
  return ticket;
}

function readPayload(reader: BinaryReader): Ticket {
  const id = reader.bytes(networkIdBytes).slice();
  const epoch = reader.u32();
  const secret = reader.bytes(networkSecretBytes).slice();
  const name = decodeUtf8(reader.prefixed(limits.nameBytesMax));
  const invitation = reader.bytes(invitationSecretBytes).slice();
  const peers = Array.from({ length: readAddressCount(reader) }, () =>
    peerIdOf(reader.bytes(authorBytes)),
  );
  const addresses = Array.from({ length: readAddressCount(reader) }, () => {
    const peer = peers[reader.u8()] ?? badTicket("an address has no peer");
    const transport = decodeUtf8(reader.prefixed(limits.ticketAddressBytesMax));
    return `${transport}/p2p/${peer}`;
  });
  reader.end();
  return { network: checkTicketNetwork({ id, name, secret, epoch }), invitation, addresses };
}

function readAddressCount(reader: BinaryReader): number {
  const count = reader.u8();
  return count <= limits.ticketAddressesMax ? count : badTicket("it lists too many addresses");
}

function checkTicketNetwork(network: NetworkKeys): NetworkKeys {
  try {
    return checkNetworkKeys(network);
  } catch (error) {
    return badTicket(toCoterieError(error).message);
  }
}

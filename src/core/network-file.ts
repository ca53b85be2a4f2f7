/** `network.json`, in which a node keeps the keys of its network and its own grant. */
import { badFormat } from "./codec.ts";
import { fromHex } from "./hex.ts";
import { CoterieError } from "./errors.ts";
import { invitationSecretBytes, checkNetworkKeys } from "./network.ts";
import type { NetworkKeys } from "./ports.ts";
import { parseJson } from "./value.ts";

/** The network as a node stores it. */
export type NetworkRecord = {
  readonly keys: NetworkKeys;
  /** The grant that proves this node's membership, as encoded by trust/statement.ts; undefined unless it is admitted. */
  readonly grant: Uint8Array | undefined;
  /** Secret key of the invitation with which it joins; undefined once it has a grant and the roster. */
  readonly invitation: Uint8Array | undefined;
};

const networkFileFormat = 1;
const networkFileFields = ["format", "id", "name", "epoch", "secret"];
const membershipFields = ["grant", "invitation"] as const;

/** Returns the content of `network.json`: a JSON object with bytes in hexadecimal. */
export function formatNetworkFile(record: NetworkRecord): string {
  const { keys, grant, invitation } = checkNetworkRecord(record);
  const fields = {
    format: networkFileFormat,
    id: keys.id.toHex(),
    name: keys.name,
    epoch: keys.epoch,
    secret: keys.secret.toHex(),
    ...(grant && { grant: grant.toHex() }),
    ...(invitation && { invitation: invitation.toHex() }),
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
      typeof fields["epoch"] === "number"
        ? fields["epoch"]
        : badFormat("its epoch is not a number"),
  };
  return checkNetworkRecord({ keys, grant, invitation });
}

export function parseObject(text: string): Record<string, unknown> {
  let value: unknown;
  try {
    value = parseJson(text);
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

function checkNetworkRecord(record: NetworkRecord): NetworkRecord {
  checkNetworkKeys(record.keys);
  const { invitation } = record;
  if (invitation !== undefined && invitation.length !== invitationSecretBytes) {
    badFormat(`the secret key of an invitation has ${invitationSecretBytes} bytes`);
  }
  return record;
}

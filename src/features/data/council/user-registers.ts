/** Reads and compare-and-swaps the registers that users see. */
import { type Static, Type } from "typebox";
import { compareBytes, encodeUtf8 } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { ListOptions } from "../../../api/route.ts";
import type { Council } from "./council.ts";
import { councilLimits } from "./limits.ts";
import { batchesOf } from "./proposing/majority.ts";
import type { Change } from "./proposing/proposal.ts";
import type { ReadRegister } from "./proposing/register-page.ts";
import { type Register, registerKey } from "./register.ts";

const namesStart = registerKey("key", "").length;

const Value = Type.Union([Type.String({ maxLength: councilLimits.valueBytesMax }), Type.Null()], {
  description: "text; null if it was deleted or never written",
});
const Version = Type.Integer({
  minimum: 0,
  description: "grows with each change, also after a deletion; 0 without a value",
});

export const RegisterView = Type.Object(
  {
    key: Type.String(),
    value: Value,
    version: Version,
    ageMs: Type.Number({ description: "time since the value was written, at least" }),
  },
  { title: "CouncilRegister" },
);
export type RegisterView = Static<typeof RegisterView>;

/** Without a condition, the value is written in any case. */
export const RegisterRequest = Type.Object(
  {
    value: Value,
    ifVersion: Type.Optional(Version),
    ifValue: Type.Optional(Value),
  },
  { title: "CouncilRegisterRequest", additionalProperties: false },
);

export async function readRegister(
  council: Council,
  key: string,
  isStale = false,
): Promise<RegisterView> {
  return viewOf(key, await readSingly(council, registerKey("key", key), isStale));
}

/**
 * Returns a page of the registers that have a value, in the order of their names' bytes. Each is as current as with `readRegister`, but
 * the page is no snapshot.
 */
export async function listRegisters(
  council: Council,
  { prefix, after, limit }: ListOptions,
  isStale = false,
): Promise<{ items: RegisterView[]; next: string | null }> {
  const range = {
    prefix: registerKey("key", prefix),
    after: after === undefined ? "" : registerKey("key", after),
    registers: limit,
  };
  // Voters would begin again at the prefix.
  const isPast = compareBytes(encodeUtf8(range.after), encodeUtf8(range.prefix)) > 0;
  if (isPast && !range.after.startsWith(range.prefix)) return { items: [], next: null };
  const { registers, isLast } = await council.page(range, isStale);
  const views: RegisterView[] = [];
  let bytes = 0;
  for (const batch of batchesOf(registers.slice(0, limit))) {
    if (bytes > councilLimits.listedBytesMax) break; // A voter's page does not bound single reads.
    const viewing = batch.map(async ({ key, read }) =>
      viewOf(key.slice(namesStart), read ?? (await council.proposer.read(key))),
    );
    for (const view of await Promise.all(viewing)) {
      views.push(view);
      bytes += Buffer.byteLength(view.value ?? "");
    }
  }
  const hasMore = !isLast || views.length < registers.length;
  return {
    items: views.filter(({ value }) => value !== null),
    next: hasMore ? views.at(-1)!.key : null,
  };
}

function readSingly(council: Council, key: string, isStale: boolean): Promise<ReadRegister> {
  return isStale ? council.readStale(key) : council.proposer.read(key);
}

function viewOf(key: string, { register, ageMs }: ReadRegister): RegisterView {
  return { key, value: register.value, version: versionOf(register), ageMs };
}

/** Throws `CONFLICT` unless the register is as expected. */
export async function writeRegister(
  council: Council,
  key: string,
  { value, ifVersion, ifValue }: Static<typeof RegisterRequest>,
): Promise<RegisterView> {
  const change: Change = (current) => {
    const isExpected =
      (ifVersion === undefined || ifVersion === versionOf(current)) &&
      (ifValue === undefined || ifValue === current.value);
    return isExpected ? value : undefined;
  };
  const result = await council.proposer.change(registerKey("key", key), change);
  if (result.changedTo !== undefined) {
    const version = value === null ? 0 : result.changedTo;
    return { key, value, version, ageMs: 0 };
  }
  const version = versionOf(result.register);
  const problem = version === 0 ? "no value" : `another value, in version ${version}`;
  throw new CoterieError("CONFLICT", `${key} has ${problem}`);
}

/** Without a value, voters that have forgotten the register know no exact version. */
function versionOf({ value, version }: Register): number {
  return value === null ? 0 : version;
}

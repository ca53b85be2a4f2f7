/** Reads and compare-and-swaps the registers that users see. */
import { type Static, Type } from "typebox";
import { CoterieError } from "../../core/errors.ts";
import type { ListOptions } from "../../api/route.ts";
import type { Council } from "./council.ts";
import { councilLimits } from "./limits.ts";
import { mapRegisters } from "./proposing/majority.ts";
import type { Change } from "./proposing/proposal.ts";
import { type Register, registerKey } from "./register.ts";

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
  const name = registerKey("key", key);
  const { register, ageMs } = await (isStale
    ? council.readStale(name)
    : council.proposer.read(name));
  return { key, value: register.value, version: versionOf(register), ageMs };
}

/** Returns a page of the registers that have a value. Each is read as by `readRegister`, but the page is no snapshot. */
export async function listRegisters(
  council: Council,
  { prefix, after, limit }: ListOptions,
  isStale = false,
): Promise<{ items: RegisterView[]; next: string | null }> {
  const start = registerKey("key", prefix);
  const names = (await (isStale ? council.staleKeys(start) : council.keys(start)))
    .map((key) => key.slice(registerKey("key", "").length))
    .filter((name) => after === undefined || name > after);
  const page = names.slice(0, Math.min(limit, councilLimits.registersListed));
  const read = await mapRegisters(page, (name) => readRegister(council, name, isStale));
  const items = read.filter(({ value }) => value !== null);
  return { items, next: page.length < names.length ? page.at(-1)! : null };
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

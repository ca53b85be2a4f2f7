import { CoterieError } from "../../../../core/errors.ts";
import { client } from "./client.ts";

/** Throws `CONFLICT` if what a dialog shows has changed since it was opened. */
export type Check = () => Promise<void>;

/** Refuses to go on if two versions differ, so that a confirmation acts only on what it showed. */
export function requireSame(what: string, shown: unknown, current: unknown): void {
  if (JSON.stringify(shown) === JSON.stringify(current)) return;
  throw new CoterieError("CONFLICT", `nothing was done, since ${what} has changed meanwhile`, {
    hint: "close this dialog, and look at it again",
  });
}

/** Call it before reading what the dialog shows. It covers every type of the key. */
export async function checkOfKey(target: {
  readonly ns: string;
  readonly key: string;
}): Promise<Check> {
  const versionOf = async (): Promise<unknown> => {
    const { types } = await client.request("GET /v1/explain/{ns}/{key}", target);
    return types.map(({ count, entries }) => [count, entries.map(({ hash }) => hash)]);
  };
  const shown = await versionOf();
  return async () => requireSame(target.key, shown, await versionOf());
}

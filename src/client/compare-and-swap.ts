/** Reads and swaps the registers of a council, as `coterie cas` does. Runs in browsers too. */
import type { CallOptions } from "../api/client/client.ts";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import type { Client } from "./client.ts";

export type CouncilOptions = CallOptions & {
  /** `main` by default. */
  readonly council?: string;
};

export async function readAgreed(
  client: Client,
  key: string,
  { council = "main", ...options }: CouncilOptions,
): Promise<string | undefined> {
  const input = { ...options, council, key };
  const { value } = await client.request("GET /v1/councils/{council}/registers/{key}", input);
  return value ?? undefined;
}

export async function swapAgreed(
  client: Client,
  key: string,
  expected: string | undefined,
  value: string | undefined,
  { council = "main", ...options }: CouncilOptions,
): Promise<boolean> {
  const json = { ifValue: registerText(expected), value: registerText(value) };
  const input = { ...options, council, key, json };
  try {
    await client.request("PUT /v1/councils/{council}/registers/{key}", input);
    return true;
  } catch (error) {
    const { code, message } = toCoterieError(error);
    // Two councils of one name are a `CONFLICT` too, which a loop of swaps would retry forever.
    if (code === "CONFLICT" && message.startsWith(`${key} has `)) return false;
    if (code !== "TIMEOUT") throw error;
    throw new CoterieError("UNKNOWN", "the change may have taken effect, or may still do so", {
      hint: "call getAgreed before you repeat it",
      cause: error,
    });
  }
}

function registerText(value: string | undefined): string | null {
  if (value === undefined || typeof value === "string") return value ?? null;
  throw new CoterieError("BAD_VALUE", "a register of a council holds only text", {
    hint: "give a string, or undefined for no value",
  });
}

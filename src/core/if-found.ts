import { toCoterieError } from "./errors.ts";

/** Turns `NOT_FOUND` into undefined. */
export async function ifFound<Found>(request: Promise<Found>): Promise<Found | undefined> {
  try {
    return await request;
  } catch (error) {
    if (toCoterieError(error).code === "NOT_FOUND") return undefined;
    throw error;
  }
}

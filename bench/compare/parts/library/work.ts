/** What a program does in one measurement, whichever system it uses. */
import { hash } from "node:crypto";
import { requireThat } from "../../../support/measurement.ts";
import type { Tally } from "./tally.ts";

export type Job = {
  /** One of the driver's calls. */
  readonly call: string;
  /** The namespace, topic or key prefix. */
  readonly scope: string;
  readonly bytes: number;
  /** How many items a listing must find. */
  readonly items: number;
  readonly inFlight: number;
  /** No call starts after this time, or beyond this count. */
  readonly durationMs: number;
  readonly callsMax: number;
  /** Paces the calls, and counts their errors instead of failing. */
  readonly perSecond?: number;
};

/** Rejects if the result is wrong. Calls of one lane never overlap. */
export type Call = (index: number, lane: number) => Promise<unknown>;

/** A system's client. */
export type Driver = {
  callsOf(job: Job): Readonly<Record<string, Call>>;
  /** Resolves once it listens. It then reports what arrives of the job, until the signal aborts. */
  consume(job: Job, tally: Tally, signal: AbortSignal): Promise<void>;
  /** Resolves once the job's writes are on two disks, if their acknowledgements do not say so. */
  secure?(job: Job): Promise<unknown>;
  /** Waits for a lease, and holds it during the work. */
  withLease?(name: string, work: () => Promise<void>): Promise<unknown>;
};

export const smallBytes = 100;
export const keysPerWrite = 100;
const indexDigits = 10;

/** This clock is the same in all processes of a machine. */
export const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

const digitsOf = (index: number): string => String(index).padStart(indexDigits, "0");

/** Keys have 16 bytes, and are not written in their order. */
export function keyAt(index: number): string {
  const scattered = Math.imul(index, 0x9e_37_79_b1) >>> 8;
  return scattered.toString(16).padStart(6, "0") + digitsOf(index);
}

export const indexOfKey = (key: string): number => Number(key.slice(-indexDigits));

/** The indexes of the keys that one atomic write puts. */
export const batchAt = (index: number): number[] =>
  Array.from({ length: keysPerWrite }, (_, offset) => index * keysPerWrite + offset);

const noise = hash("shake256", "", { outputLength: 2 ** 16, outputEncoding: "buffer" });
const text = noise.toString("base64url").slice(indexDigits, smallBytes);

/** A value starts with its index. Small ones are text, and large ones are bytes that do not compress. */
export function valueAt(index: number, bytes: number): string | Buffer {
  if (bytes === smallBytes) return digitsOf(index) + text;
  return Buffer.concat([Buffer.from(digitsOf(index)), noise.subarray(indexDigits, bytes)]);
}

/** Throws unless the value is intact. */
export function indexOfValue(value: unknown, bytes: number): number {
  if (bytes === smallBytes) {
    const given = typeof value === "string" ? value : new TextDecoder().decode(value as Uint8Array);
    requireThat(given.slice(indexDigits) === text, "a value is intact");
    return Number(given.slice(0, indexDigits));
  }
  const given = value as Uint8Array;
  requireThat(
    noise.subarray(indexDigits, bytes).equals(given.subarray(indexDigits)),
    "a value is intact",
  );
  return Number(String.fromCharCode(...given.subarray(0, indexDigits)));
}

export function requireEqual(actual: unknown, expected: unknown): void {
  if (actual !== expected) throw new Error(`got ${String(actual)} instead of ${String(expected)}`);
}

/** Requires each index below `count` exactly once. */
export function requireAll(indexes: readonly number[], count: number): void {
  const seen = new Uint8Array(count);
  for (const index of indexes) seen[index] = 1;
  requireEqual(indexes.length, count);
  requireThat(!seen.includes(0), "a listing has every item");
}

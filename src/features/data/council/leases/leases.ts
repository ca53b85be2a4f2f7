/**
 * Leases: at most one holder at a time, if all clocks run at about the same rate. No clock has to be right. The holder counts the time from
 * before it sent its last renewal; the others from when a voter accepted that, which was later.
 *
 * A holder that was paused may believe in a lease that another one has by now. So each lease has a fencing number, the version of its
 * register, which only grows: what the lease protects must refuse numbers below the largest that it has seen.
 */
import { CoterieError } from "../../../../core/errors.ts";
import type { PeerId } from "../../../../core/ports.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import type { Council } from "../council.ts";
import { councilLimits } from "../limits.ts";
import { mapRegisters } from "../proposing/majority.ts";
import type { Proposer } from "../proposing/proposer.ts";
import { type Register, registerKey } from "../register.ts";

export type Lease = {
  readonly holder: PeerId;
  /** The holder renews the lease by it. The API shows it to nobody else. */
  readonly token: string;
  readonly fence: number;
  readonly ttlMs: number;
};

export const leasePrefix = leaseKey("");

export type LeaseCouncil = { readonly proposer: Pick<Proposer, "read" | "change"> };

export type LeaseStatus = {
  readonly name: string;
  readonly lease: Lease;
  readonly renewedMsAgo: number;
  /** Until another one can take it; 0 if it can be taken now. */
  readonly leftMs: number;
};

/** A lease that can be taken. Once the voters have forgotten it, it has no last change, and has been free for ever. */
export type FreeLease = { readonly forMs: number; readonly lastChange: string | undefined };

type LeasesDeps = Pick<FeatureContext, "random"> & {
  readonly self: PeerId;
  nameOf(peer: PeerId): string;
};

export class Leases {
  readonly #deps: LeasesDeps;

  constructor(deps: LeasesDeps) {
    this.#deps = deps;
  }

  /** Undefined if nobody has it. */
  async read({ proposer }: LeaseCouncil, name: string): Promise<LeaseStatus | undefined> {
    const { register, ageMs } = await proposer.read(leaseKey(name));
    const lease = parseLease(register.value);
    return lease && { name, lease, renewedMsAgo: ageMs, leftMs: leftMs(lease, ageMs) };
  }

  /** All that have a holder, or whose end is not recorded yet. */
  async list(council: Council): Promise<LeaseStatus[]> {
    const read = (key: string) => this.read(council, key.slice(leasePrefix.length));
    const found = await mapRegisters(await council.keys(leasePrefix), read);
    return found.filter((status) => status !== undefined);
  }

  /** Throws `CONFLICT` while another one holds it, and what `onFree` or `Proposer.change` throws. */
  async acquire(
    { proposer }: LeaseCouncil,
    name: string,
    ttlMs: number,
    onFree?: (free: FreeLease) => void,
  ): Promise<Lease> {
    const { nameOf, random, self } = this.#deps;
    const { register, ageMs } = await proposer.read(leaseKey(name));
    const held = parseLease(register.value);
    const waitMs = held === undefined ? 0 : leftMs(held, ageMs);
    if (held !== undefined && waitMs > 0) {
      const holder = `${name} is held by ${nameOf(held.holder)}`;
      const seconds = Math.ceil(waitMs / 1_000);
      throw new CoterieError("CONFLICT", `${holder}, for ${seconds} s unless it is renewed`);
    }
    const [lastChange] = register.changes;
    const heldMs = (held?.ttlMs ?? 0) * councilLimits.leaseMargin;
    onFree?.({ forMs: lastChange === undefined ? Infinity : ageMs - heldMs, lastChange });
    const lease = { holder: self, token: random.bytes(16).toHex(), ttlMs };
    return this.#write({ proposer }, name, lease.token, ({ value, version }) => {
      const isFree = value === null || version === register.version;
      return isFree ? { ...lease, fence: version + 1 } : undefined;
    });
  }

  /** Throws `CONFLICT` if it has ended, or another one has it. */
  renew(council: LeaseCouncil, name: string, token: string, ttlMs?: number): Promise<Lease> {
    return this.#write(council, name, token, ({ value }) => {
      const held = parseLease(value);
      return held?.token === token ? { ...held, ttlMs: ttlMs ?? held.ttlMs } : undefined;
    });
  }

  /** Does nothing if nobody has it. Throws `CONFLICT` if it is held under another token. */
  async release({ proposer }: LeaseCouncil, name: string, token: string): Promise<void> {
    const { register, changedTo } = await proposer.change(leaseKey(name), ({ value }) => {
      return parseLease(value)?.token === token ? null : undefined;
    });
    const held = changedTo === undefined ? parseLease(register.value) : undefined;
    if (held === undefined) return;
    const holder = this.#deps.nameOf(held.holder);
    throw new CoterieError("CONFLICT", `${name} is held by ${holder}, under another token`);
  }

  async #write(
    { proposer }: LeaseCouncil,
    name: string,
    token: string,
    change: (current: Register) => Lease | undefined,
  ): Promise<Lease> {
    const { register } = await proposer.change(leaseKey(name), (current) => {
      const lease = change(current);
      return lease && JSON.stringify(lease);
    });
    const lease = parseLease(register.value);
    // the change may have taken effect so long ago that another one has the lease by now
    if (lease?.token === token) return lease;
    const problem = lease === undefined ? "has ended" : "is held by another member";
    throw new CoterieError("CONFLICT", `${name} ${problem}`);
  }
}

/** Deletes a lease under the same condition under which another member could take it. */
export async function endIfExpired({ proposer }: LeaseCouncil, key: string): Promise<void> {
  const { register, ageMs } = await proposer.read(key);
  if (register.value === null || leftMsOf(register.value, ageMs) > 0) return;
  await proposer.change(key, ({ version }) => (version === register.version ? null : undefined));
}

/** As `leftMs`, for the value of a register. */
export function leftMsOf(value: string, ageMs: number): number {
  const lease = parseLease(value);
  return (lease && leftMs(lease, ageMs)) || 0;
}

/** A recovered lease keeps its holder, with a fencing number above any that the lost voters gave out. */
export function refenced(key: string, value: string, fence: number): string {
  return withFields(key, value, { fence });
}

/** Returns a register's value as others than the holder of a lease may see it. */
export function withoutToken(key: string, value: string): string {
  return withFields(key, value, { token: undefined });
}

function withFields(key: string, value: string, fields: object): string {
  const lease = key.startsWith(leasePrefix) ? parseLease(value) : undefined;
  return lease === undefined ? value : JSON.stringify({ ...lease, ...fields });
}

/** Others wait longer than the lease lasts for its holder. */
function leftMs({ ttlMs }: Lease, ageMs: number): number {
  return Math.max(0, ttlMs * councilLimits.leaseMargin - ageMs);
}

function leaseKey(name: string): string {
  return registerKey("lease", name);
}

/** Any member can write a register, and what is no JSON holds no lease. */
function parseLease(value: string | null): Lease | undefined {
  try {
    return (JSON.parse(value ?? "null") as Lease | null) ?? undefined;
  } catch {
    return undefined;
  }
}

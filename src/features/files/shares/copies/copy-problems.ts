/** Says which shares have too few copies, are damaged or cannot be fetched, for `coterie status` and `doctor`. */
import { humanBytes } from "../../../../cli/format.ts";
import { withAge } from "../../../../core/backoff.ts";
import { quote } from "../../../../host/platform/shell.ts";
import { failure, type Problem, published, warning } from "../../../framework/problem.ts";
import type { DamagedCopy } from "./copy-repair.ts";
import type { Excess } from "./handover.ts";
import type { FailedFetch, ShortShare } from "./replicator.ts";
import { quotaAdvice } from "../limits.ts";

const namesMax = 3;
const fix =
  "see who had copies with: coterie share status NAME; start these members, or give others space (files.quota)";

/** Those without any copy first. */
export function copyProblems(short: readonly ShortShare[]): Problem[] {
  const shares = short.filter(({ isInFlight }) => !isInFlight);
  const lost = shares.filter(({ copies }) => copies === 0).map(({ name }) => name);
  const few = shares
    .filter(({ copies }) => copies > 0)
    .map(({ name, copies, copiesMin }) => `${name} (${copies} of ${copiesMin})`);
  return [
    ...(lost.length === 0
      ? []
      : [failure("SHARE_UNREACHABLE", `no reachable copy of ${listNames(lost)}`, fix)]),
    ...(few.length === 0
      ? []
      : [warning("SHARE_LACKS_COPIES", `too few copies of ${listNames(few)}`, fix)]),
  ].map(published);
}

/** Names the overdue shares of which members keep an earlier version. */
export function* updateProblems(
  short: readonly ShortShare[],
  hasEarlier: (name: string) => boolean,
): Generator<Problem, void> {
  const pending = short.filter(({ name, isInFlight }) => !isInFlight && hasEarlier(name));
  if (pending.length === 0) return;
  yield warning(
    "SHARE_UPDATE_PENDING",
    `an earlier version of ${namesOf(pending)} is kept until the latest has its copies`,
    "see which version can be read with: coterie share status NAME; its holders need room for the changes (files.quota)",
  );
}

/** Other members get no names, since a pin may be known only here. */
export function* damageProblems(damaged: readonly DamagedCopy[]): Generator<Problem, void> {
  const { failed, pending } = Object.groupBy(damaged, ({ repair }) => repair);
  if (failed !== undefined) {
    yield failure(
      "SHARE_DAMAGED",
      `this node's copy of ${namesOf(failed)} is damaged, and could not be repaired`,
      "check the disk; then start a member that has a copy, add the original again, or remove or unpin it",
    );
  }
  if (pending !== undefined) {
    yield warning(
      "SHARE_AWAITS_REPAIR",
      `this node's copy of ${namesOf(pending)} is damaged`,
      "it is repaired automatically unless the connection is metered; check the rest with: coterie share verify",
    );
  }
}

export function* fetchProblems(fetches: readonly FailedFetch[]): Generator<Problem, void> {
  const { disk, quota, other } = Object.groupBy(fetches, ({ code }) => {
    if (code.startsWith("STORE_") || code === "BAD_DATA_DIR") return "disk";
    return code === "FILES_QUOTA" ? "quota" : "other";
  });
  if (disk !== undefined) {
    const message = `cannot store a copy of ${namesOf(disk)}: the disk is full or not writable`;
    const remedy = "free space on the disk of the data directory, or make it writable";
    yield published(failure("SHARE_UNWRITABLE", dated(message, disk), remedy));
  }
  if (quota !== undefined) {
    const message = `files.quota leaves no room for a copy of ${namesOf(quota)}`;
    yield published(warning("FILES_QUOTA", dated(message, quota), quotaAdvice));
  }
  if (other !== undefined) {
    const message = `could not fetch a copy of ${namesOf(other)}`;
    yield published(
      warning("SHARE_FETCH_FAILED", dated(message, other), "see why with: coterie share diag NAME"),
    );
  }
}

function dated(message: string, fetches: readonly FailedFetch[]): string {
  const latestMs = fetches.reduce((least, { ageMs }) => Math.min(least, ageMs), Infinity);
  return withAge(message, latestMs);
}

export function* excessProblems(excess: Excess | undefined): Generator<Problem, void> {
  if (excess === undefined) return;
  const { usedBytes, quotaBytes, stuck } = excess;
  const [first] = stuck;
  const why =
    first === undefined
      ? "own shares, pins, earlier versions and the files of jobs cannot be handed over"
      : `too few other members have confirmed a copy of ${listNames(stuck)}`;
  const remedy =
    first === undefined
      ? "see what to remove with: coterie usage"
      : `on a member with room and no copy, run: ${shareCommand("pin", first)}`;
  yield published(
    warning(
      "FILES_OVER_QUOTA",
      `files take ${humanBytes(usedBytes)}, over files.quota (${humanBytes(quotaBytes)}): ${why}`,
      `${remedy}; or raise the quota with: coterie config set files.quota ${Math.ceil(usedBytes / 2 ** 20)}MiB; then run: coterie config reload`,
    ),
  );
}

/** A command that can be pasted, whatever the name contains. */
export function shareCommand(words: string, name: string): string {
  const operands = name.startsWith("-") ? ["--", name] : [name];
  return `coterie share ${words} ${operands.map((word) => quote(word)).join(" ")}`;
}

function namesOf(shares: readonly { readonly name: string }[]): string {
  return listNames(shares.map(({ name }) => name));
}

function listNames(names: readonly string[]): string {
  const rest = names.length - namesMax;
  return [...names.slice(0, namesMax), ...(rest > 0 ? [`${rest} more`] : [])].join(", ");
}

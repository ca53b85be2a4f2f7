/** Reports of audits as the API shows them. */
import type { Lack } from "../../durability/amount.ts";
import type { DataReport } from "../../durability/auditor.ts";
import type { SyncProgress } from "../../durability/sync-run.ts";
import type { FeatureContext } from "../feature.ts";
import { memberName } from "../namespace-errors.ts";
import type * as schema from "./schema.ts";

type ViewContext = Pick<FeatureContext, "node">;

/** Without the fields that say nothing. */
export function lackView(lack: Lack): schema.Lack {
  const { items, bytes, oldestAt, isAtLeast, declined, reason, examples } = lack;
  const rest = { oldestAt, isAtLeast, declined, reason, examples };
  return { items, bytes, ...Object.fromEntries(Object.entries(rest).filter(([, value]) => value)) };
}

export function copiesView(context: ViewContext, report: DataReport): schema.DataCopies {
  const { kind, name, onlyHere, incoming, holders } = report;
  const members = holders.map(({ peer, contact, isIndirect, lacks, checkedAt = null }) => ({
    peerId: peer,
    name: memberName(context, peer),
    contact,
    lacks: lackView(lacks),
    checkedAt,
    ...(isIndirect && { isIndirect }),
  }));
  return { kind, name, onlyHere: lackView(onlyHere), incoming: lackView(incoming), members };
}

export function progressView(context: ViewContext, progress: SyncProgress): schema.SyncProgress {
  const data = progress.dataSets.map(({ id: _id, withheld, members, ...rest }) => ({
    ...rest,
    withheld: lackView(withheld),
    members: members.map(({ peer, lacks, offers, ...flags }) => ({
      peerId: peer,
      name: memberName(context, peer),
      ...flags,
      lacks: lackView(lacks),
      offers: offers === undefined ? null : lackView(offers),
    })),
  }));
  return { outcome: progress.outcome, data };
}

/** What a person can do about each obstacle of a keeper, and on which machine. The results are not escaped. */
import type { KeeperReasonCode } from "../../../durability/reasons.ts";
import { quote } from "../../../host/platform/shell.ts";
import { onThisMachine } from "./text.ts";

export const quotaFix =
  "raise the quota with: coterie config set keeper.quota SIZE; then run: coterie config reload";

export const repairFix = (name: string): string =>
  `on a writer's machine that has all the data, run: coterie keeper verify ${quote(name)}`;

/** `name` is that of a folder, or of a private namespace with its @. */
export function keeperFixes(name: string, keeper: string): Record<KeeperReasonCode, string> {
  const command = (verb: string): string => `coterie keeper ${verb} ${quote(name)}`;
  const namespace = quote(name.replace(/^@?/, "@"));
  const doctor = "see the cause with: coterie doctor";
  return {
    keeperOffline: `on ${keeper}, start the daemon, or check the network`,
    keeperFull: `on ${keeper}, ${quotaFix}; its disk needs room too`,
    rulesDiffer: `on ${keeper} and on this machine, ${doctor}`,
    notSealed: `on a member that writes to ${name}, start the daemon; if all are lost, run: ${command("recover")} --root-key`,
    formerWriter: `on a writer's machine, take those changes with: ${command("recover")}; or on a manager's, discard the copy with: ${command("rm")} ${quote(keeper)}`,
    sealedDamaged: `${repairFix(name)}; if none has, give up each file that it names with: coterie folder keep PATH`,
    unreadable: `in case the error has passed, run: ${command("verify")}; or start a writer that has read that part; or on ${keeper}, put the damaged files back from a snapshot and restart the daemon, and here run: ${command("recover")} --root-key; or download all files, and on a manager's machine run: ${command("rm")} ${quote(keeper)}; then run: ${command("add")} ${quote(keeper)}`,
    moveWaits: `${onThisMachine}keep the daemon running`,
    laterFormat: `${onThisMachine}upgrade Coterie`,
    tooManyReaders: `on a manager's machine, give fewer members access with: coterie namespace deny ${namespace} MEMBER`,
    entriesRefused: `${onThisMachine}look for a wrong clock or a used-up quota with: coterie doctor`,
    clockUnchecked: onThisMachine + doctor,
    noContent:
      "on a member that has those files, run: coterie sync; if none is left, give up each one with: coterie folder keep PATH",
    authorFirst: "on the member that made those changes, keep the daemon running",
    readOnly: `on a manager's machine, let the author of those changes write again with: coterie namespace allow ${namespace} MEMBER --write; if it still may, run on a writer's: coterie sync`,
    meteredUpload: `${onThisMachine}use another network, or run: coterie config set network.cost free; then run: coterie config reload`,
  };
}

/**
 * The last step before a blocked `sync` gives up. A member may just have joined a folder or granted
 * access, and the public state has that news, so this exchanges it with the members in reach.
 */
import { DataSync, type DataSyncDeps } from "./data-sync.ts";
import { durabilityLimits } from "./limits.ts";
import { publicDataId } from "./state-data.ts";

export class RollCall {
  readonly #deps: DataSyncDeps;
  readonly #sync: DataSync;
  #completedMs: number | undefined;

  constructor(deps: DataSyncDeps) {
    const holders = deps.auditor.find(publicDataId)?.holders().keys() ?? [];
    const members = Array.from(holders)
      .toSorted((a, b) => Number(deps.members.isConnected(b)) - Number(deps.members.isConnected(a)))
      .slice(0, durabilityLimits.turnsMax);
    this.#deps = deps;
    this.#sync = new DataSync({ ...deps, goal: { copies: 0, members } });
  }

  /** Starts what is due. Returns true once any news has had time to take effect. */
  step(): boolean {
    const nowMs = this.#deps.clock.monotonicMs();
    if (this.#completedMs === undefined && this.#exchange()) this.#completedMs = nowMs;
    return nowMs - (this.#completedMs ?? nowMs) >= durabilityLimits.blockedMs;
  }

  release(): void {
    this.#sync.release();
  }

  /** Returns true once all have answered. A node that reaches nobody may just have started. */
  #exchange(): boolean {
    const { auditor } = this.#deps;
    const state = auditor.find(publicDataId);
    if (state === undefined) return true;
    const { members } = this.#sync.step(state);
    if (members.length === 0) return auditor.isAlone();
    const asked = members.filter(({ isRequired, contact }) => isRequired && contact !== "offline");
    return asked.length > 0 && asked.every(({ isDone }) => isDone);
  }
}

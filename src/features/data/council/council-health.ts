/** What `status` and `doctor` say about councils. A connection is no vote, so each voter is asked when it connects. */
import { BackgroundTask } from "../../../core/background-task.ts";
import { plural } from "../../../cli/format.ts";
import { memberArgument } from "../../../cli/member-argument.ts";
import { backoffDelayMs } from "../../../core/backoff.ts";
import type { PeerId } from "../../../core/ports.ts";
import type { Examination } from "../../framework/feature.ts";
import { failure, independent, type Problem, published, warning } from "../../framework/problem.ts";
import type { Council } from "./council.ts";
import type { Councils, CouncilsDeps } from "./councils.ts";
import { councilLimits } from "./limits.ts";
import { fullAdvice } from "./register.ts";
import { isMajority, type Voter, voterId, votersOf } from "./voters.ts";

type HealthDeps = Pick<
  CouncilsDeps,
  "clock" | "links" | "localVoters" | "log" | "nameOf" | "net"
> & {
  readonly councils: Councils;
  isRemoved(peer: PeerId): boolean;
};

export class CouncilHealth {
  readonly #deps: HealthDeps;
  readonly #probe: BackgroundTask;
  #tries = 0;

  constructor(deps: HealthDeps) {
    this.#deps = deps;
    this.#probe = new BackgroundTask(deps, {
      failure: "could not probe the voters",
      work: () => this.#askDoubtful(),
    });
  }

  /** Call it when the voters may have changed. A member that has connected may have been restored, so its last answer counts no more. */
  probe(connected?: PeerId): void {
    for (const { health, voters } of this.#deps.councils.all()) {
      for (const voter of votersOf(voters))
        if (voter.peer === connected) health.delete(voterId(voter));
    }
    this.#tries = 0;
    this.#probe.within(0);
  }

  stop(): void {
    void this.#probe.stop();
  }

  /** As far as is known without asking. A live voter that nothing has needed to dial is taken on trust. */
  problems(): Problem[] {
    const { councils, links } = this.#deps;
    const problems = this.#problems(
      ({ id }, voter) => councils.isConnected(id, voter) || links.isDialable(voter.peer),
    );
    // A later answer may withdraw what the last one has shown.
    if (problems.length > 0) this.#probe.within(councilLimits.probeMs.to);
    return problems;
  }

  /** Asks all voters. */
  async examine(): Promise<Examination> {
    const all = this.#deps.councils.all();
    const answers = (await Promise.all(all.map((council) => council.status()))).flat();
    const voting = new Set(answers.flatMap(({ voter, error }) => (error ? [] : voterId(voter))));
    const problems = this.#problems((_, voter) => voting.has(voterId(voter)));
    const passed = all.length === 0 ? "0 councils" : `${plural(all.length, "council")} can decide`;
    return { name: "councils", problems, passed };
  }

  /** Asks the connected voters that are not known to be fine, less and less often. */
  async #askDoubtful(): Promise<void> {
    const { councils } = this.#deps;
    const doubtful = (council: Council): Voter[] =>
      votersOf(council.voters).filter(
        (voter) =>
          council.health.get(voterId(voter)) !== "votes" && councils.isConnected(council.id, voter),
      );
    await Promise.all(councils.all().map((council) => council.status(doubtful(council))));
    if (councils.all().every((council) => doubtful(council).length === 0)) return;
    const { from, to } = councilLimits.probeMs;
    this.#probe.within(backoffDelayMs(this.#tries++, from, to));
  }

  #problems(isThere: (council: Council, voter: Voter) => boolean): Problem[] {
    const byName = Map.groupBy(this.#deps.councils.all(), ({ name }) => name);
    const problems = [...byName].flatMap(([name, [council, another]]) => {
      if (another !== undefined) {
        const voters = this.#listOf([council!, another].flatMap((each) => each.voters.voters));
        const fix = `an admin can merge them: coterie council recover ${name} --voters ${voters}`;
        return independent(failure("COUNCIL_LACKS_VOTERS", `two councils are named ${name}`, fix));
      }
      const lack = this.#noMajority(council!, isThere) ?? this.#lostVoters(council!);
      return [lack, this.#lostDecisions(council!), this.#fullness(council!)].filter(
        (problem) => problem !== undefined,
      );
    });
    return problems.map(published);
  }

  #noMajority(
    council: Council,
    isThere: (council: Council, voter: Voter) => boolean,
  ): Problem | undefined {
    const { name, voters } = council;
    const votes = (voter: Voter): boolean =>
      isThere(council, voter) &&
      !this.#refuses(council, voter) &&
      !this.#deps.isRemoved(voter.peer);
    if (isMajority(voters, votes)) return undefined;
    const describe = (voter: Voter): string =>
      this.#deps.nameOf(voter.peer) + (this.#refuses(council, voter) ? " (restored or moved)" : "");
    const missing = votersOf(voters).filter((voter) => !votes(voter));
    const left = votersOf(voters).filter((voter) => isThere(council, voter));
    const problem = failure(
      "COUNCIL_LACKS_VOTERS",
      `the council ${name} has no majority; missing: ${missing.map(describe).join(", ")}`,
      `start the missing members; if they are lost or were restored, an admin can run: coterie council recover ${name} --voters ${this.#listOf(left)}`,
    );
    // Members also refuse a node that was removed, so only the loss of this node's own vote is a cause of its own.
    const mayVote = (voter: Voter): boolean =>
      voter.peer !== this.#deps.net.self || !this.#refuses(council, voter);
    return independent(problem, !isMajority(voters, mayVote));
  }

  /** Names the voters that are still members as a command takes them, or this node if there are none. */
  #listOf(voters: readonly Voter[]): string {
    const { isRemoved, nameOf, net } = this.#deps;
    const peers = new Set(voters.map(({ peer }) => peer).filter((peer) => !isRemoved(peer)));
    if (peers.size === 0) peers.add(net.self);
    return Array.from(peers, (peer) => memberArgument(nameOf(peer), peer))
      .toSorted()
      .join(",");
  }

  /** A council does not replace voters by itself, so one more failure may cost it the majority. */
  #lostVoters(council: Council): Problem | undefined {
    const { isRemoved, nameOf, net } = this.#deps;
    const { name } = council;
    const { voters, replaced } = council.voters;
    const command = `coterie council voters ${name} ${this.#listOf(voters)}`;
    const lack = (message: string): Problem =>
      independent(
        warning(
          "COUNCIL_LACKS_VOTERS",
          `${message}: ${command}`,
          "run that command as an admin or owner",
        ),
        !isRemoved(net.self),
      );
    const removed = voters.filter(({ peer }) => isRemoved(peer)).map(({ peer }) => nameOf(peer));
    if (removed.length > 0)
      return lack(
        `the council ${name} still includes ${removed.join(", ")}, no longer in the network; add a successor to this list if there is one`,
      );
    const restored = voters.find((voter) => this.#refuses(council, voter))?.peer;
    if (restored !== undefined) {
      const who = restored === net.self ? "this node" : nameOf(restored);
      return lack(`${who} was restored and does not vote in the council ${name}; run`);
    }
    return (
      replaced &&
      lack(`a change of the voters of the council ${name} is not complete; if it has stopped, run`)
    );
  }

  #lostDecisions({ id, name, rolledBack, voters }: Council): Problem | undefined {
    const { localVoters, nameOf, net } = this.#deps;
    const found = voters.voters.filter((voter) =>
      voter.peer === net.self ? localVoters.wasRolledBack(id) : rolledBack.has(voterId(voter)),
    );
    if (found.length === 0) return undefined;
    const names = found.map(({ peer }) => nameOf(peer)).join(", ");
    return failure(
      "COUNCIL_ROLLED_BACK",
      `the council ${name} noticed a rollback of ${names} late: decisions may be lost, and fencing tokens may have been repeated`,
      "check the values with `coterie cas ls`, and what ran under leases; then choose the voters again",
    );
  }

  #fullness({ health, id, name, voters }: Council): Problem | undefined {
    const isFull =
      this.#deps.localVoters.voterIn(id)?.isFull === true ||
      voters.voters.some((voter) => health.get(voterId(voter)) === "full");
    if (!isFull) return undefined;
    const message = `the council ${name} is full, and refuses new registers and leases`;
    return warning("COUNCIL_FULL", message, fullAdvice);
  }

  #refuses({ health, id }: Council, voter: Voter): boolean {
    const { councils, net } = this.#deps;
    if (voter.peer === net.self) return !councils.isConnected(id, voter);
    return health.get(voterId(voter)) === "refuses";
  }
}

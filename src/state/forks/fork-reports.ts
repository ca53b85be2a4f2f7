/** Tells the user and the other members about the forks that the public state detects (fork-detector.ts). */
import { toCoterieError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import type { Clock, Log, Metrics, Random } from "../../core/ports.ts";
import type { StateEvents } from "../commits.ts";
import { parseForkProofKey } from "../format/fork-proof.ts";
import type { State } from "../state.ts";
import { writeIfAbsent } from "../write.ts";
import type { Replication } from "../writes/local-writes.ts";

type ForkReportsDeps = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly state: State;
  readonly replication: Pick<Replication, "write">;
};

const forkedStoreWarning =
  "another copy of this node's store wrote to the network, for example on a cloned machine; " +
  "this node now writes under a new writer id. Counter changes, set elements, concurrent values, " +
  "record fields and log items that either copy wrote since the cloning may be missing";

export function forkReports(deps: ForkReportsDeps): Omit<StateEvents, "changed"> {
  const { clock, random, log, metrics, state, replication } = deps;
  return {
    forked: (author) => {
      log.warn("a writer signed two headers for one position", { author });
      metrics.count("state.forks");
    },
    writerRetired: (retired) => {
      log.warn(forkedStoreWarning, {
        retired: retired.toHex(),
        writer: state.author.writer.toHex(),
      });
      metrics.count("state.writers_retired");
    },
    // Many members find the same fork at the same time, so a proof waits for a random moment, and only the first is written.
    forksDetected: (records) => {
      for (const entry of records) {
        const isProof = parseForkProofKey(entry.key) !== undefined;
        clock.after(isProof ? random.float() * limits.forkProofDelayMs : 0, () => {
          replication.write("sys", [writeIfAbsent(entry)]).catch((error: unknown) => {
            log.debug("could not record a fork", { reason: toCoterieError(error).message });
          });
        });
      }
    },
  };
}

/** Joins a network while the node runs: checks and prepares everything, and then has the program stop the node for the switch. */
import { equals } from "uint8arrays/equals";
import type { Config } from "../config/config.ts";
import { CoterieError } from "../core/errors.ts";
import { nameProblem } from "../core/names.ts";
import { decodeTicket } from "../core/ticket.ts";
import type {
  JoinAnswer,
  JoinProgress,
  JoinRequest,
  Joins,
} from "../features/framework/join-schema.ts";
import { refuseTrustedRemains } from "../features/network/untrusted/trusted-remains.ts";
import type { DataDirPaths } from "../host/data-dir/data-dir.ts";
import { readNetwork } from "../host/data-dir/node-files.ts";
import type { State } from "../state/state.ts";
import type { KeyBringer } from "./bring-keys.ts";
import { isUnused } from "./leave.ts";
import type { NodeOptions } from "./node-options.ts";
import { readPrevious } from "./replace-node.ts";
import { applyTicket, checkAdmits, joinNode, usedNetworkError, withLock } from "./setup.ts";
import { admitSuccessor, type Opener, switchToSuccessor } from "./switch-network.ts";

type LiveJoinDeps = Required<Pick<NodeOptions, "onJoin">> & {
  readonly paths: DataDirPaths;
  readonly state: State;
  readonly keys: Pick<KeyBringer, "problem">;
  readonly openNode: Opener;
  readonly config: () => Config;
  readonly stopped: AbortSignal;
};

export class LiveJoin implements Joins {
  readonly #deps: LiveJoinDeps;
  #isSwitching = false;

  constructor(deps: LiveJoinDeps) {
    this.#deps = deps;
  }

  async start(request: JoinRequest, signal: AbortSignal): Promise<JoinAnswer> {
    if (this.#isSwitching) {
      throw new CoterieError("CONFLICT", "this node is already joining a network", {
        hint: "wait for that to finish",
      });
    }
    this.#isSwitching = true;
    try {
      return await this.#prepare(request, AbortSignal.any([signal, this.#deps.stopped]));
    } catch (error) {
      this.#isSwitching = false;
      throw error;
    }
  }

  async #prepare(request: JoinRequest, signal: AbortSignal): Promise<JoinAnswer> {
    const { paths, state, openNode, config, onJoin } = this.#deps;
    const ticket = decodeTicket(request.ticket);
    const { name = config().node.name } = request;
    const problem = nameProblem(name);
    if (problem !== undefined) throw new CoterieError("BAD_CONFIG", `node.name: ${problem}`);
    const network = { id: ticket.network.id.toHex(), name: ticket.network.name };
    const known = await readNetwork(paths);
    if (known === undefined) throw new CoterieError("BAD_DATA_DIR", `${paths.network}: is missing`);
    checkAdmits(ticket, known);
    await refuseTrustedRemains(paths, ticket);
    const finishWith = (work: () => Promise<unknown>): void =>
      onJoin(() => work().then(() => name));
    if (equals(known.keys.id, ticket.network.id)) {
      const { outcome } = applyTicket(known, ticket);
      finishWith(() => joinNode({ dataDir: paths.root, ...request }));
      return { outcome, network };
    }
    if (request.keys === undefined && !(await isUnused(paths, known.keys, state))) {
      throw usedNetworkError(paths, known.keys);
    }
    await admitSuccessor({ paths, config: config(), openNode }, request, signal);
    signal.throwIfAborted();
    finishWith(() =>
      withLock(paths.root, () => switchToSuccessor(paths, known.keys.name, request)),
    );
    return { outcome: "joined", network };
  }

  async progress(): Promise<JoinProgress> {
    const previous = await readPrevious(this.#deps.paths);
    const { problem } = this.#deps.keys;
    return {
      switching: this.#isSwitching,
      ...(previous && { previous }),
      ...(problem === undefined ? {} : { problem }),
    };
  }
}

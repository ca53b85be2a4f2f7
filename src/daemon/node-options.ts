/** What `openNode` takes and returns. */
import type { ConfigFlags } from "../config/config.ts";
import type { Log } from "../core/ports.ts";
import type { NodeClient } from "../client/node-client.ts";
import type { LeftNetwork } from "./setup.ts";

export type NodeOptions = {
  /** @internal Where the `hyperdht` package is installed, if not in this data directory. */
  readonly hyperdhtFolder?: string;
  /** @internal Called during the long steps of a start. The next call may take `silentMs` longer than usual. */
  readonly onProgress?: (silentMs: number) => void;
  /** The data directory. If it is not a node yet, it becomes one. */
  readonly dataDir: string;
  /** If false, the data directory must be a node already, unless there is a ticket. */
  readonly create?: boolean;
  /** The ticket of a network to join. */
  readonly ticket?: string;
  /** Settings by their keys, such as `network.mdns`; they override the configuration file. `node.name` is saved there. */
  readonly settings?: ConfigFlags;
  /** Lets the control API cut connections, for tests. */
  readonly enableFaults?: boolean;
  /** Where log records are written, such as `process.stderr`. The latest can also be read through the client. */
  readonly log?: LogOutput;
  /**
   * Called when a client asks the node to shut down, as `coterie down` does, and to finish its work within `drainMs`. By default
   * the node stops.
   */
  readonly onShutdown?: (drainMs: number) => void;
  /** As `onShutdown`, for `coterie restart`. By default that is refused. Rejects if the program cannot be started again. */
  readonly onRestart?: (drainMs: number) => Promise<void>;
  /**
   * Called when a client has asked the node to join a network, as `coterie join` does. The program must stop the node, call `finish`,
   * and open the node again, with the name that `finish` resolves with. By default joining is refused.
   */
  readonly onJoin?: (finish: () => Promise<string>) => void;
  /**
   * Called when the node cannot continue, since its store has failed or its files are gone. By default the node stops.
   * `isRepairable`: the next start repairs the store.
   */
  readonly onFailure?: (isRepairable: boolean) => void;
};

export type LogOutput = { readonly isTTY?: boolean; write(text: string): unknown };

/** A running node, with the methods that `connect` gives to other programs. Disposal stops it. */
export type OpenNode = NodeClient & {
  readonly info: ReadyInfo;
  /** Writes into the node's log. */
  readonly log: Log;
  /**
   * Accepts no more work, and resolves when what is under way has ended, or after `withinMs`. A later call can only shorten that
   * time.
   */
  drain(withinMs: number): Promise<void>;
  /** Resolves when the state was first in sync with that of another member, or after `withinMs`. */
  untilInSync(withinMs: number): Promise<void>;
  /** Tells the other members that this node goes offline, and closes everything. What was acknowledged is on disk at any time. */
  stop(): Promise<void>;
};

export type ReadyInfo = {
  readonly peerId: string;
  readonly name: string;
  readonly network: { readonly id: string; readonly name: string };
  readonly addresses: readonly string[];
  readonly socketPath: string;
  readonly dataDir: string;
  /** True when this start made the identity and the network. */
  readonly created: boolean;
  /** The unused network that was left to join that of a ticket. */
  readonly left?: LeftNetwork;
  readonly pid: number;
};

/** Keeps the grant and the invitation in `network.json` up to date while a node runs. */
import { toCoterieError } from "../core/errors.ts";
import { formatNetworkFile, type NetworkRecord } from "../core/network-file.ts";
import type { Log } from "../core/ports.ts";
import type { DataDirPaths } from "../host/data-dir/data-dir.ts";
import { writeNetwork } from "../host/data-dir/node-files.ts";
import type { LoadedNode } from "./setup.ts";

export class NetworkRecordWriter {
  readonly #paths: DataDirPaths;
  readonly #log: Log;
  #record: NetworkRecord;
  #writing: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor({ paths, network, grant, invitation }: LoadedNode, log: Log) {
    this.#paths = paths;
    this.#log = log;
    this.#record = { keys: network, grant: grant?.encoded, invitation };
  }

  /** Writes one change at a time, and logs failures. */
  update(change: Partial<NetworkRecord>): Promise<void> {
    const record = { ...this.#record, ...change };
    const isSame = formatNetworkFile(record) === formatNetworkFile(this.#record);
    if (isSame || this.#isStopped) return this.#writing;
    this.#record = record;
    this.#writing = this.#writing
      .then(() => writeNetwork(this.#paths, this.#record))
      .catch((error: unknown) => {
        const { code, message: reason } = toCoterieError(error);
        this.#log.warn("could not save this node's grant", { code, reason });
      });
    return this.#writing;
  }

  /** Nothing is written once this resolves, so the directory can be unlocked or moved. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#writing;
  }
}

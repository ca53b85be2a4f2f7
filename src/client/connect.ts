import { createClient } from "./client.ts";
import { controlSocketPath, resolveDataDir } from "../host/data-dir/data-dir.ts";
import { NodeClient } from "./node-client.ts";

export type ConnectOptions = {
  /** The node's data directory. By default that of the command line: `COTERIE_DATA_DIR`, or `$XDG_DATA_HOME/coterie`. */
  readonly dataDir?: string;
};

/** Connects to the daemon that runs on this machine. Throws `NOT_RUNNING` at once if there is none. */
export async function connect({ dataDir }: ConnectOptions = {}): Promise<NodeClient> {
  const root = resolveDataDir(dataDir, process.env);
  const client = createClient(() => controlSocketPath(root)); // a daemon that starts again may choose another
  await client.request("GET /v1/id");
  return new NodeClient(client);
}

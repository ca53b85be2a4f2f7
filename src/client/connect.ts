import { fileURLToPath } from "node:url";
import { CallChannel } from "../api/client/call-channel.ts";
import { checkArguments } from "../api/client/check-options.ts";
import { createClient } from "../api/client/client.ts";
import { functionOptions } from "../api/client/option-table.ts";
import type { Client } from "./client.ts";
import { controlSocketPath, resolveDataDir } from "../host/data-dir/data-dir.ts";
import { NodeClient } from "./node-client.ts";

export type ConnectOptions = {
  /** The node's data directory. By default that of the command line: `COTERIE_DATA_DIR`, or `$XDG_DATA_HOME/coterie`. */
  readonly dataDir?: string;
};

/** Connects to the daemon that runs on this machine. A path or file URL is its `dataDir`. Throws `NOT_RUNNING` at once if there is none. */
export async function connect(options: ConnectOptions | string | URL = {}): Promise<NodeClient> {
  const given = optionsOf(options);
  checkArguments("connect", functionOptions.connect, [given, ...[...arguments].slice(1)]);
  const root = resolveDataDir(given?.dataDir, process.env);
  const currentPath = (): string => controlSocketPath(root); // a daemon that starts again may choose another
  const client: Client = createClient(
    currentPath,
    {},
    (byHttp) => new CallChannel(currentPath, byHttp),
  );
  await client.request("GET /v1/id");
  return new NodeClient(client);
}

function optionsOf(given: ConnectOptions | string | URL): ConnectOptions | undefined {
  if (typeof given === "string") return given === "" ? undefined : { dataDir: given };
  if (given instanceof URL && given.protocol === "file:") return { dataDir: fileURLToPath(given) };
  return given as ConnectOptions;
}

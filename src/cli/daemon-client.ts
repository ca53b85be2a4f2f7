import type { ClientOptions } from "../api/client/client.ts";
import { type Client, createClient } from "../client/client.ts";
import { controlSocketPath } from "../host/data-dir/data-dir.ts";

/** A client that looks up the socket for each request: with a long data path, it moves whenever the daemon restarts. */
export function daemonClient(dataDir: string, options?: ClientOptions): Client {
  return createClient(() => controlSocketPath(dataDir), options);
}

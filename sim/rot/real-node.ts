/** A whole node with real files in this process, which a story drives through the command line. */
import type { OpenNode } from "../../src/daemon/node-options.ts";
import { runPiped } from "../../harness/cli-terminal.ts";

/** These override the file, so that no damage can make a node leave the loopback interface. */
const settings = {
  "network.listen": "/ip4/127.0.0.1/tcp/0",
  "network.mdns": false,
  "network.portMapping": false,
  "network.publicDht": false,
  "network.rendezvousPort": false,
  "network.cost": "free",
};

export type Result = { readonly code: number; readonly out: string; readonly err: string };

export class RealNode {
  readonly dataDir: string;
  /** Set when its store has failed. A daemon starts again then. */
  hasFailed = false;
  #open: OpenNode | undefined;

  constructor(dataDir: string) {
    this.dataDir = dataDir;
  }

  get open(): OpenNode {
    if (this.#open === undefined) throw new Error(`${this.dataDir} is not running`);
    return this.#open;
  }

  async start(ticket?: string): Promise<void> {
    // The daemon takes seconds to load, which the other stories need not wait for.
    const { openNode } = await import("../../src/daemon/daemon.ts");
    const onFailure = (): void => void (this.hasFailed = true);
    this.hasFailed = false;
    const options = { dataDir: this.dataDir, settings, onFailure };
    this.#open = await openNode(ticket === undefined ? options : { ...options, ticket });
  }

  async stop(): Promise<void> {
    await this.#open?.stop();
    this.#open = undefined;
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.start();
  }

  /** The words of `line` are separated by spaces, which paths may have too. */
  attempt(line: string, ...paths: string[]): Promise<Result> {
    return runPiped([...line.split(" "), ...paths], this.dataDir);
  }

  /** Throws unless the command succeeds. */
  async run(line: string, ...paths: string[]): Promise<string> {
    const { code, out, err } = await this.attempt(line, ...paths);
    if (code !== 0) throw new Error(`${line} ended with ${code}: ${out}${err}`);
    return out;
  }
}

/** A laptop, an untrusted server and a new laptop, of Coterie or Syncthing, behind one interface. */
import type { Watched } from "../parts/tree/cost.ts";

export const folderName = "bench";

export type Counters = { readonly blockBytes: number; readonly checkpoints: number };

/** Only one laptop runs at a time. It is member 0, and the server is member 1. */
export type Machines = Watched & {
  /** The directory in which the server keeps the data. */
  readonly storage: string;
  /** Adds the folder, which has this many files, and resolves when the server has all of it. */
  upload(directory: string, files: number): Promise<void>;
  /** Looks for changes now, and resolves when the server has them. */
  sync(): Promise<void>;
  /** Returns a number that grows by at least 1 with each save of this size that reaches the server. */
  storedSaves(bytes: number): Promise<number>;
  /** Stops the first laptop, and connects the new one to the server. */
  replaceLaptop(): Promise<void>;
  join(directory: string): Promise<void>;
  /** Of the running laptop. Syncthing has none. */
  counters?(): Promise<Counters>;
  /** Changes the access of a member that is offline, and resolves when the server's copy reflects it. Syncthing has no such step. */
  changeAccess?(verb: "allow" | "deny"): Promise<void>;
};

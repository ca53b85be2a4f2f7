/** Testnets that must not outlive this process, even if it is killed. */
import { runAfterExit } from "../../../src/host/process/supervisor.ts";

/** By the real path of the testnet. */
const watchdogs = new Map<string, () => void>();

export function ownTestnet(dir: string, launcher: string): void {
  watchdogs.set(dir, runAfterExit([process.execPath, launcher, "testnet", "down", "--dir", dir]));
}

export function disownTestnet(dir: string): void {
  watchdogs.get(dir)?.();
  watchdogs.delete(dir);
}

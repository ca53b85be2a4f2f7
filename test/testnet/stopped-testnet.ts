import { join } from "node:path";
import { changeRecord, createRecord } from "../../testnet/lab/record/testnet.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

/** Returns the folder of a testnet that is up, but has no processes. */
export function stoppedTestnet(nodes = 4): string {
  const listen = Array.from({ length: nodes }, () => "/ip4/127.0.0.1/tcp/0");
  const dir = createRecord(join(temporaryFolder(), "net"), listen);
  changeRecord(dir, (record) => ({ ...record, phase: "up" }));
  return dir;
}

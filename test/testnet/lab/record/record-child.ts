/** Changes one node of the record many times, as commands that run at the same time do. */
import { changeNodes, readRecord } from "../../../../testnet/lab/record/testnet.ts";

const [, , dir = "", node = "", times = ""] = process.argv;
for (let count = 0; count < Number(times); count++) {
  const { clockOffsetMs } = readRecord(dir).record.nodes[Number(node)]!;
  changeNodes(dir, [Number(node)], { clockOffsetMs: clockOffsetMs + 1 });
}

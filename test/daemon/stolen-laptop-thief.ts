/**
 * A node whose owner ignores what others decide about it: our own code, changed to forget every removal. Started with its
 * data directory as argument; prints the path of its socket when it is ready.
 */
import { openNode } from "../../src/daemon/daemon.ts";
import { Roster } from "../../src/trust/roster.ts";
import type { Statement } from "../../src/trust/statement.ts";

const [dataDir = ""] = process.argv.slice(2);

const add = Roster.prototype.add;
Roster.prototype.add = function addAllButRemovals(statements: readonly Statement[]): Statement[] {
  return add.call(
    this,
    statements.filter(({ kind }) => kind !== "removal"),
  );
};

const node = await openNode({
  dataDir,
  settings: { "network.listen": ["/ip4/127.0.0.1/tcp/0"], "network.mdns": false },
});
// the process ends with its parent
process.stdin.on("end", () => process.exit(0)).resume();
process.stdout.write(`${node.info.socketPath}\n`);

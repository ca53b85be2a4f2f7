/**
 * A process that is one hostile member after another. Arguments: a folder for their data directories, a ticket, the peer id of the
 * victim, and the duration of an attack in milliseconds. Its input has three lines for each attack: the index, for which a new member
 * joins, since the last one has used up its budgets; `begin`; and `leave`.
 */
import { join } from "node:path";
import { createInterface } from "node:readline";
import { until } from "../../harness/daemon-process.ts";
import { startHostileMember } from "../support/hostile-member.ts";
import { peerAttacks } from "./peer-attacks.ts";

const [folder, ticket, victim, durationMs] = process.argv.slice(2) as [string, ...string[]];
const lines = createInterface(process.stdin)[Symbol.asyncIterator]();

for (;;) {
  const { value: index, done } = await lines.next();
  if (done) break;
  const member = await startHostileMember(join(folder, `hostile ${index}`), ticket!);
  await until("it is connected", () => member.net.connected().includes(victim!), 20_000);
  console.log(`connected ${member.net.self}`);
  await lines.next();
  const signal = AbortSignal.timeout(Number(durationMs));
  const achieved = await peerAttacks[Number(index)]!.run(member, victim!, signal).catch(
    (error: Error) => (signal.aborted ? "" : error.message),
  );
  console.log(`achieved ${achieved ?? ""}`);
  await lines.next();
  await member.net.stop();
}

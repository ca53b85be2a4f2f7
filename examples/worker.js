/**
 * Workers on several machines share a list of jobs, and no server hands them out. For each job, every worker puts the workers on
 * all reachable machines into the same random order, and the first one does it. If its machine fails, it is the next one's turn.
 * While machines disagree about who is reachable, a job can be done twice, so jobs must be safe to repeat. A job that throws
 * is moved to `failed/`.
 *
 *     node worker.js
 *     coterie kv put --namespace jobs todo/1 "some text"
 *     coterie kv get --namespace jobs done/1
 */
import { createHash } from "node:crypto";
import { connect } from "coterie";

const sha256 = (text) => createHash("sha256").update(text).digest("hex");
/** The work itself. */
const perform = async (job) => sha256(job);

const node = await connect();
const jobs = node.namespace("jobs");
const { peerId, name } = await node.status();
const shared = new Map();
const alive = new Set();
let isIdle = false;

function isMine(job) {
  const workers = [...alive].filter((member) => shared.has(`worker/${member}`));
  const [first] = workers.toSorted((a, b) => (sha256(job + a) < sha256(job + b) ? -1 : 1));
  return first === peerId;
}

/** Returns the key and value that replace a job. */
async function resultOf(key, job) {
  try {
    const result = await perform(job);
    console.log(`${name} did ${key}`);
    return { [key.replace("todo", "done")]: result };
  } catch (error) {
    console.error(`${key} failed: ${error.message}`);
    return { [key.replace("todo", "failed")]: job };
  }
}

async function work() {
  if (!isIdle) return;
  isIdle = false;
  const next = () => [...shared.keys()].find((key) => key.startsWith("todo/") && isMine(key));
  for (let key = next(); key !== undefined; key = next()) {
    const put = await resultOf(key, shared.get(key));
    await jobs.write({ put, delete: [key] });
    shared.delete(key);
  }
  isIdle = true;
}

async function followMembers() {
  for await (const event of node.followMembers({ status: "alive" })) {
    if (event.kind === "put") alive.add(event.member.peerId);
    if (event.kind === "delete") alive.delete(event.member.peerId);
    if (event.kind === "reset") alive.clear();
    await work();
  }
}

process.once("SIGINT", () => {
  void jobs.delete(`worker/${peerId}`).finally(() => process.exit());
});
// The key expires, so that others take over from a worker that has crashed on a machine that is still alive.
const announce = () => jobs.put(`worker/${peerId}`, name, { ttlMs: 30_000 });
await announce();
setInterval(() => void announce(), 10_000);
void followMembers();
for await (const event of jobs.follow()) {
  if (event.kind === "put") shared.set(event.key, event.value);
  if (event.kind === "delete") shared.delete(event.key);
  if (event.kind === "reset") shared.clear();
  if (event.kind === "ready") isIdle = true;
  void work();
}

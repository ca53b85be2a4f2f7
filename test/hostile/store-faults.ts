/**
 * Damages the store of a member at random, starts it, and connects it to a member that has everything. Prints one line of JSON per
 * fault. Arguments: the first seed, and the number of faults. A crash ends the process, so that the caller can tell.
 */
import { cpSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { toCoterieError } from "../../src/core/errors.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { dataDirPaths } from "../../src/host/data-dir/data-dir.ts";
import { listJournals } from "../../src/host/store/journal.ts";
import { openStore } from "../../src/host/store/store.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { systemClock } from "../../src/host/system.ts";
import { Node } from "../../src/node.ts";
import { repairState } from "../../src/daemon/repair-state.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import { register, testWriter } from "../../harness/state.ts";
import { TestNet } from "../support/test-net.ts";
import { seededRandom } from "../../harness/seeded-random.ts";
import { network } from "../../harness/trust.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { memoryScopeStores } from "../../harness/memory-store.ts";

const agreeMsMax = 20_000;
const pageBytes = 4_096;
const firstSeed = Number(process.argv[2]);
const count = Number(process.argv[3]);

/** Each damaged store is a copy, which needs a writer of its own. */
let opened = 0;

class Member {
  readonly net: TestNet;
  readonly node: Node;
  readonly state: StateWithHistory;
  readonly #store: ReturnType<typeof openStore>;
  failure: string | undefined;

  constructor(name: string, root: string) {
    const { identity } = testWriter(name);
    const random = seededRandom(++opened);
    this.#store = openStore(dataDirPaths(root).store, {
      onFailure: ({ message }) => (this.failure = message),
    });
    const options = { store: this.#store, identity, network, random, origin: `start ${opened}` };
    this.state = new StateWithHistory(options);
    this.net = new TestNet(identity.peer);
    this.node = new Node({
      scopeStores: memoryScopeStores(),
      ...options,
      clock: systemClock,
      log: silentLog,
      metrics: createMetrics(),
      net: this.net,
      pubsub: this.net.pubsub,
      state: this.state,
    });
    this.node.start();
  }

  async write(prefix: string, keys: number, value = prefix): Promise<void> {
    const entries = Array.from({ length: keys }, (_, key) => register(`${prefix} ${key}`, value));
    while (entries.length > 0) await this.node.write("default", entries.splice(0, 16));
  }

  digest(): string {
    return stateHash(this.state).digest;
  }

  async stop(): Promise<void> {
    this.node.stop();
    await this.#store.close();
  }
}

/** Starts a member as the daemon does, which repairs a damaged store. */
async function start(name: string, root: string): Promise<{ member: Member; repaired: boolean }> {
  try {
    return { member: new Member(name, root), repaired: false };
  } catch (error) {
    if (toCoterieError(error).code !== "STORE_DAMAGED") throw error;
  }
  const { identity } = testWriter(name);
  const keys = { id: network, name: "", secret: network, epoch: 0 };
  await repairState({ paths: dataDirPaths(root), identity, network: keys });
  return { member: new Member(name, root), repaired: true };
}

async function untilEqual(one: Member, other: Member): Promise<boolean> {
  const endMs = performance.now() + agreeMsMax;
  while (one.failure === undefined && performance.now() < endMs) {
    if (one.digest() === other.digest()) return true;
    await systemClock.sleep(5);
  }
  return false;
}

type Fault = "bit" | "sector" | "page" | "misplaced page" | "truncated" | "header";

/** Damages a store, and says how. */
function damage(root: string, seed: number): Fault {
  const random = seededRandom(seed);
  const below = (max: number): number => Math.floor(random.float() * max);
  const { store } = dataDirPaths(root);
  const faults: Fault[] = ["sector", "page", "misplaced page", "truncated", "header"];
  const fault = random.float() < 0.6 ? "bit" : faults[below(faults.length)]!;
  const journal = listJournals(store)[0]!.path;
  const path = [join(store, "data.mdb"), journal, journal][below(10)] ?? join(store, "data.db");
  const bytes = readFileSync(path);
  const pages = Math.floor(bytes.length / pageBytes);
  const [page, other] = [below(pages) * pageBytes, below(pages) * pageBytes];
  if (fault === "bit") bytes[below(bytes.length)]! ^= 1 << below(8);
  else if (fault === "header") bytes[below(120)]! ^= 1 << below(8);
  else if (fault === "sector") bytes.fill(0, page, page + 512);
  else if (fault === "page") bytes.set(random.bytes(pageBytes), page);
  else if (fault === "misplaced page") bytes.copyWithin(page, other, other + pageBytes);
  writeFileSync(path, bytes);
  if (fault === "truncated") truncateSync(path, 1 + below(bytes.length - 1));
  return fault;
}

const folder = mkdtempSync(join(tmpdir(), "coterie-faults-"));
const [whole, template, damaged] = ["whole", "template", "damaged"].map((name) =>
  join(folder, name),
);

/** Two members that have the same: the same keys, written by both, overwritten and deleted. */
async function prepare(): Promise<void> {
  const [one, other] = [new Member("one", whole!), new Member("other", damaged!)];
  one.net.connect(other.net);
  await one.write("by one", 400);
  await other.write("by other", 400);
  await other.write("large", 8, "x".repeat(20_000));
  await one.write("by other", 100, "again");
  if (!(await untilEqual(one, other))) throw new Error("the members do not agree");
  await Promise.all([one.stop(), other.stop()]);
  // copied while it is open, so that it has a journal
  const [first, second] = [new Member("one", whole!), new Member("other", damaged!)];
  first.net.connect(second.net);
  await second.write("later", 400);
  if (!(await untilEqual(first, second))) throw new Error("the members do not agree");
  cpSync(damaged!, template!, { recursive: true });
  await Promise.all([first.stop(), second.stop()]);
}

async function run(seed: number): Promise<object> {
  rmSync(damaged!, { recursive: true, force: true });
  cpSync(template!, damaged!, { recursive: true });
  const fault = damage(damaged!, seed);
  const one = new Member("one", whole!);
  const before = one.state.valueCount("default");
  let { member, repaired } = await start("other", damaged!);
  try {
    let isEqual = false;
    for (let starts = 1; !isEqual && starts < 4; starts++) {
      member.net.connect(one.net);
      isEqual = await untilEqual(member, one);
      if (isEqual) await member.write(`new ${seed}`, 20).catch(() => (isEqual = false));
      isEqual &&= await untilEqual(member, one);
      if (member.failure === undefined) break;
      await member.stop();
      ({ member, repaired } = await start("other", damaged!));
    }
    const lost = before + 20 - one.state.valueCount("default");
    const banned = one.net.banned.size + member.net.banned.size;
    return { seed, fault, repaired, isEqual, lost, banned };
  } finally {
    await Promise.all([one.stop(), member.stop()]);
  }
}

setInterval(() => undefined, 60_000); // the timers of members do not keep a process alive
try {
  await prepare();
  for (let seed = firstSeed; seed < firstSeed + count; seed++) {
    console.log(`starting ${seed}`);
    console.log(JSON.stringify(await run(seed)));
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}
process.exit();

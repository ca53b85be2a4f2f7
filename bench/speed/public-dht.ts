/** Homes that meet through a private HyperDHT of 100 nodes. The cases mostly wait, so they run side by side. */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { countTo } from "../../src/cli/options.ts";
import { publicKeyOf } from "../../src/core/ids.ts";
import { percentile } from "../../src/core/percentile.ts";
import { parseDuration } from "../../src/core/units.ts";
import {
  DhtLab,
  type Installation,
  installPackage,
  type Laptop,
  replicate,
  until,
} from "../../harness/roaming/public-dht/lab.ts";
import {
  formGroup,
  growBackOff,
  joinLine,
  upLine,
} from "../../harness/roaming/public-dht/stories.ts";
import { launchersOf } from "../../harness/roaming/builds.ts";
import {
  type Measurement,
  report,
  requireThat,
  rounded,
  withTemporaryFolder,
} from "../support/measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";
import { lastRelease } from "../../harness/releases/build.ts";

type Results = AsyncGenerator<Measurement>;

const cases: Readonly<Record<string, (installation: Installation) => Results>> = {
  joins: (installation) => joins(installation, "easy"),
  symmetric: (installation) => joins(installation, "hard"),
  causes,
  recovery,
  moves,
  repair,
  group,
  idle: (installation) => idle(installation, "connected"),
  absent: (installation) => idle(installation, "absent"),
};

const { values } = parseFlags({
  options: {
    only: { type: "string", default: Object.keys(cases).join() },
    runs: { type: "string", default: "10" },
    idle: { type: "string", default: "10m" },
    build: { type: "string", default: "current" },
    json: { type: "boolean", default: false },
  },
});
const runs = countTo(1_000)(values.runs);
const idleMs = parseDuration(values.idle, "--idle");
/** These bounds only catch regressions, in periods of the default length. */
const absentMbMax = [150, 40];

async function timed(
  what: string,
  wanted: number,
  work: () => Promise<unknown>,
): Promise<Measurement> {
  const startedMs = performance.now();
  await work();
  return {
    what,
    wanted,
    value: Math.round(performance.now() - startedMs),
    unit: "ms",
    details: {},
  };
}

/** The two homes take turns at inviting. A join lasts from the command until keys have gone both ways. */
async function* joins(installation: Installation, nat: "easy" | "hard"): Results {
  await using lab = await DhtLab.create(installation, ["easy", nat]);
  const limitMs = nat === "easy" ? 15_000 : 60_000;
  const times: number[] = [];
  for (let run = 0; run < runs; run++) {
    const inviter = lab.laptops[run % 2]!;
    const newcomer = lab.laptops[1 - (run % 2)]!;
    await inviter.run(upLine);
    const ticket = await inviter.run("coterie invite");
    const startedMs = performance.now();
    const { code } = await newcomer.attempt(joinLine, ticket);
    if (code === 0) await replicate(inviter, newcomer);
    times.push(code === 0 ? Math.round(performance.now() - startedMs) : Infinity);
    for (const [place, laptop] of lab.laptops.entries()) {
      await laptop.run("coterie down");
      laptop.erase();
      await lab.take({ kind: "router-address", place });
    }
  }
  yield {
    what: `joins that failed or took ${limitMs / 1_000} s, ${nat === "easy" ? "ordinary NATs" : "one symmetric NAT"}`,
    wanted: nat === "easy" ? 0 : Math.floor(runs / 10),
    value: times.filter((ms) => ms >= limitMs).length,
    unit: "times",
    details: spreadOf(times),
  };
}

function spreadOf(times: number[]): Measurement["details"] {
  return {
    runs,
    "fastest ms": Math.min(...times),
    "median ms": percentile(times, 50),
    "slowest ms": Math.max(...times),
  };
}

async function* causes(installation: Installation): Results {
  for (const [nat, drops, cause] of [
    ["hard", "nothing", "symmetric NATs"],
    ["easy", "udp", "UDP is blocked"],
    ["easy", "punches", "hole punching failed"],
  ] as const) {
    await using lab = await DhtLab.create(installation, [nat, nat]);
    const [ann, bob] = lab.pair;
    await lab.filter(1, drops);
    await ann.run(upLine);
    const ticket = await ann.run("coterie invite");
    yield await timed(`a failed join says "${cause}"`, 70_000, async () => {
      const { code, stderr } = await bob.attempt(joinLine, ticket);
      requireThat(code !== 0 && stderr.includes(cause), `the join names ${cause}: ${stderr}`);
    });
    for (const command of ["coterie status", "coterie doctor"]) {
      const { stdout } = await bob.attempt(command);
      requireThat(stdout.includes(cause), `${command} names ${cause}: ${stdout}`);
    }
  }
}

async function* recovery(installation: Installation): Results {
  await using lab = await DhtLab.create(installation, ["easy", "easy", "easy"], [0, 1]);
  const [ann, bob] = lab.pair;
  const after = (what: string, event: () => Promise<unknown>): Promise<Measurement> =>
    timed(`replication resumes after ${what}`, 30_000, () =>
      event().then(() => replicate(ann, bob)),
    );
  const renew = (place: number): Promise<void> => lab.take({ kind: "router-address", place });
  const setCost = (cost: string): Promise<string> =>
    bob.run(`coterie config set network.cost ${cost} && coterie config reload`);
  await formGroup(ann, bob);
  yield await after("a restart of the inviter", () => ann.run("coterie restart"));
  yield await after("a restart of the other", () => bob.run("coterie restart"));
  yield await after("a restart of both", () =>
    Promise.all(lab.pair.map((each) => each.run("coterie restart"))),
  );
  yield await after("a new outside address", () => renew(0));
  yield await after("a killed child", async () => process.kill((await bob.dht())!.pid!, "SIGKILL"));
  await lab.filter(1, "everything");
  await sleep(60_000);
  requireThat((await bob.problemCodes()).includes("PUBLIC_DHT_UNREACHABLE"), "the outage is named");
  yield await after("a minute without a network", () => lab.filter(1, "nothing"));
  yield await after("new addresses for both", () => renew(0).then(() => renew(1)));
  await lab.take({ kind: "sleep-unannounced", member: 1 });
  await until("the absence is named", async () =>
    (await ann.problemCodes()).includes("PUBLIC_DHT_MEMBER_ABSENT"),
  );
  yield await after("waking in another home", () =>
    lab.take({ kind: "wake", member: 1, place: 2 }),
  );
  await setCost("metered");
  await until("the child has ended", async () => !(await bob.children()).includes("dht-child"));
  yield await after("a metered pause", () => setCost("free"));
}

/** A running laptop moves from its home to an office with a symmetric NAT. */
async function* moves(installation: Installation): Results {
  await using lab = await DhtLab.create(installation, ["easy", "easy", "hard"], [0, 1]);
  await formGroup(...lab.pair);
  const times: number[] = [];
  for (let run = 0; run < runs; run++) {
    // The moves fall at different points between the child's address checks.
    await sleep(10_000 + (5_000 * run) / runs);
    const startedMs = performance.now();
    await lab.take({ kind: "move", member: 1, place: 2 });
    await replicate(...lab.pair);
    times.push(Math.round(performance.now() - startedMs));
    await lab.take({ kind: "move", member: 1, place: 1 });
    await replicate(...lab.pair);
  }
  yield {
    what: "moves behind a symmetric NAT that took over 40 s",
    wanted: Math.floor(runs / 10),
    value: times.filter((ms) => ms > 40_000).length,
    unit: "times",
    details: spreadOf(times),
  };
}

async function* repair(installation: Installation): Results {
  await using lab = await DhtLab.create(installation, ["easy", "easy"]);
  const [ann, bob] = lab.pair;
  await formGroup(ann, bob);
  for (const command of [`coterie ping ${ann.name} -c 1`, "coterie sync"]) {
    await growBackOff(lab);
    await lab.filter(1, "nothing");
    yield await timed(`${command} succeeds after a router is fixed`, 20_000, () =>
      bob.run(command),
    );
  }
}

async function* group(installation: Installation): Results {
  await using lab = await DhtLab.create(installation, ["easy", "easy", "easy"], [0, 1, 2, 0]);
  const [ann, bob, eve, old] = lab.laptops as [Laptop, Laptop, Laptop, Laptop];
  await formGroup(ann, bob);
  yield* features(ann, bob);
  await eve.run("coterie up --detach");
  yield await timed(
    "a running daemon in a third home joins, and all converge",
    60_000,
    async () => {
      await eve.run("coterie join --public-dht", await ann.run("coterie invite"));
      await replicate(ann, bob, eve);
    },
  );
  old.launcher = launchersOf(lastRelease)[0]!;
  yield await timed(
    "a member on the last release joins in one home, and all converge",
    60_000,
    async () => {
      await old.run("coterie up --detach --join", await ann.run("coterie invite"));
      await replicate(...lab.laptops);
    },
  );
  const secrets = (await Promise.all(lab.laptops.map(identifiersOf))).flat();
  await Promise.all(lab.laptops.map((each) => each.run("coterie down")));
  yield await timed("two homes meet again without the inviter", 30_000, async () => {
    await Promise.all([bob, eve].map((each) => each.run("coterie up --detach")));
    await replicate(bob, eve);
  });
  await eve.run("coterie down");
  await ann.run(`coterie up --detach && coterie members remove ${eve.name} --yes`);
  await replicate(ann, bob);
  await sleep(5_000);
  await lab.filter(2, "nothing");
  await eve.run("coterie up --detach");
  await sleep(45_000);
  const { dht, members } = await lab.traffic(2);
  const { peers } = await (await eve.api()).client.request("GET /v1/peers");
  requireThat(dht > 0 && members === 0, "a removed member searches, but reaches no home");
  yield {
    what: "connections of a removed member",
    wanted: 0,
    value: peers.length,
    unit: "times",
    details: { "bytes with the DHT": dht, "bytes with homes": members },
  };
  const capture = lab.capture();
  const leaked = secrets.filter((secret) => capture.includes(secret));
  yield {
    what: "names and ids that the DHT received",
    wanted: 0,
    value: leaked.length,
    unit: "times",
    details: { "bytes captured": capture.length, patterns: secrets.length },
  };
}

async function identifiersOf(laptop: Laptop): Promise<(string | Buffer)[]> {
  const { name, peerId, network } = await (await laptop.api()).client.request("GET /v1/id");
  const ids = [Buffer.from(publicKeyOf(peerId)), Buffer.from(network.id, "hex")];
  return [name, peerId, network.name, ...ids, ...ids.map((id) => id.toString("hex"))];
}

async function* features(ann: Laptop, bob: Laptop): Results {
  const data = randomBytes(50 * 2 ** 20);
  writeFileSync(join(ann.home, "large"), data);
  yield await timed("a share of 50 MiB is added and fetched", 60_000, async () => {
    await ann.run("coterie share add large");
    await replicate(ann, bob);
    await bob.run("coterie share get large -o large");
  });
  requireThat(data.equals(readFileSync(join(bob.home, "large"))), "the share is intact");
  mkdirSync(join(ann.home, "notes"));
  writeFileSync(join(ann.home, "notes/plan.md"), "a plan");
  await ann.run("coterie folder add ~/notes");
  await ann.run("coterie config set metrics.listen 127.0.0.1:9464 && coterie restart");
  await ann.run("coterie service expose metrics --tcp 127.0.0.1:9464 --allow all");
  await replicate(ann, bob);
  yield await timed("a folder and a forward work", 60_000, async () => {
    await bob.run("coterie folder join notes ~/notes");
    await until("the file is there", () => existsSync(join(bob.home, "notes/plan.md")));
    await bob.run("coterie service forward metrics --listen 127.0.0.1:9464");
    await bob.run("curl -sf --noproxy '*' http://127.0.0.1:9464/metrics | grep coterie_healthy");
  });
}

/** An absent member costs most at first, so that case measures two periods in a row. */
async function* idle(installation: Installation, other: "connected" | "absent"): Results {
  await using lab = await DhtLab.create(installation, ["easy", "easy"]);
  const [ann, bob] = lab.pair;
  const perDay = (bytes: number): number => rounded((bytes / 1e6) * (86_400_000 / idleMs));
  await formGroup(ann, bob);
  await sleep(15_000);
  if (other === "absent") await lab.filter(1, "everything");
  for (const period of other === "absent" ? [1, 2] : [1]) {
    await lab.filter(0, "nothing");
    await sleep(idleMs);
    const { dht, members } = await lab.traffic(0);
    yield {
      what: `DHT traffic with the other member ${other}, period ${period} of ${values.idle}`,
      wanted: other === "connected" ? 20 : absentMbMax[period - 1]!,
      value: perDay(dht),
      unit: "MB a day",
      details: { "MB a day between the members": perDay(members) },
    };
  }
  const status = readFileSync(`/proc/${(await ann.dht())!.pid}/status`, "utf8");
  const mib = (field: string): number =>
    rounded(Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)![1]) / 1024);
  yield {
    what: `RSS of the idle child with the other member ${other}`,
    wanted: 80,
    value: mib("VmRSS"),
    unit: "MiB",
    details: { anonymous: mib("RssAnon"), peak: mib("VmHWM") },
  };
}

/** A case that fails keeps what it has measured, and does not stop the others. */
async function runCase(name: string, installation: Installation): Promise<Measurement[]> {
  const results: Measurement[] = [];
  try {
    for await (const result of cases[name]!(installation)) results.push(result);
  } catch (error) {
    results.push({
      what: `${name}: ${String(error)}`,
      wanted: 0,
      value: 1,
      unit: "faults",
      details: {},
    });
  }
  return results;
}

async function* measure(folder: string): Results {
  const names = values.only.split(",");
  requireThat(
    names.every((name) => name in cases),
    `--only names some of ${Object.keys(cases).join()}`,
  );
  const installation = await installPackage(launchersOf(values.build)[0]!, folder);
  for (const running of names.map((name) => runCase(name, installation))) yield* await running;
}

await withTemporaryFolder((folder) => report(measure(folder), { json: values.json }));

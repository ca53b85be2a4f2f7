/**
 * `npm run bench -- churn [--only NAME]`: what reads and listings cost after many deletions, beside their cost after a tenth as many. Three
 * items stay live, before, among and after the deleted ones.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { median } from "../../src/core/percentile.ts";
import { coterieJson } from "../../harness/coterie-command.ts";
import { type DaemonProcess, launchDaemon, until } from "../../harness/daemon-process.ts";
import { call } from "../support/http.ts";
import {
  type Measurement,
  report,
  requireThat,
  withTemporaryFolder,
} from "../support/measurement.ts";
import { withOwnLoopback } from "../support/own-loopback.ts";
import { times } from "../support/runs.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: { only: { type: "string", multiple: true }, json: { type: "boolean", default: false } },
});

type Place = {
  readonly daemon: DaemonProcess;
  readonly dataDir: string;
  readonly directory: string;
  readonly send: (route: string, body?: unknown) => Promise<string>;
};

type Kind = {
  /** The smaller number of deletions. */
  readonly deletions: number;
  /** The keys of one call of `churn`; 1,000 by default. */
  readonly step?: number;
  readonly prepare?: (place: Place) => Promise<unknown>;
  readonly put: (place: Place, keys: readonly string[]) => Promise<unknown>;
  /** Writes the keys and deletes them. */
  readonly churn: (place: Place, keys: readonly string[]) => Promise<unknown>;
  readonly read: string;
  /** Its answer names every live item, unless `listed` says what else it has. */
  readonly list: string;
  readonly listed?: readonly string[];
};

const live = ["0-live", "k5-live", "z-live"];

/** For the types that take one request for each key. */
function oneByOne(noun: string, method: string, body: unknown, suffix = ""): Kind {
  const each = (route: (key: string) => string, json?: unknown): Kind["put"] => {
    return ({ send }, keys) => Promise.all(keys.map((key) => send(route(key), json)));
  };
  const put = each((key) => `${method} /v1/${noun}/default/${key}${suffix}`, body);
  const remove = each((key) => `DELETE /v1/${noun}/default/${key}`);
  return {
    deletions: 1_000,
    step: 50,
    put,
    churn: (place, keys) => put(place, keys).then(() => remove(place, keys)),
    read: `GET /v1/${noun}/default/${live[1]}`,
    list: `GET /v1/${noun}/default`,
  };
}

function keysIn(ns: string): Kind {
  const write = (more: object): Kind["put"] => {
    return ({ send }, keys) =>
      send(`POST /v1/kv/${ns}`, { ops: keys.map((key) => ({ key, ...more })) });
  };
  return {
    deletions: 10_000,
    put: write({ value: "v" }),
    churn: (place, keys) =>
      write({ value: "v" })(place, keys).then(() => write({ delete: true })(place, keys)),
    read: `GET /v1/kv/${ns}/${live[1]}`,
    list: `GET /v1/kv/${ns}`,
  };
}

async function expire({ daemon, send }: Place, keys: readonly string[]): Promise<void> {
  await send("POST /v1/kv/default", { ops: keys.map((key) => ({ key, value: "v", ttlMs: 1 })) });
  await until("they have expired", async () => {
    const { namespaces } = (await daemon.client.request("GET /v1/status")).state;
    return namespaces.find(({ name }) => name === "default")?.values === live.length;
  });
}

/** Waits until the folder has this many files, and approves their deletion. */
function untilFiles({ daemon: { client }, send }: Place, count: number): Promise<void> {
  const hasThem = async (): Promise<boolean> => {
    await send("POST /v1/folders/notes/confirm?deletions=true");
    const { files, state } = await client.request("GET /v1/folders/{name}", { name: "notes" });
    return files === count && state === "idle";
  };
  return until(`the folder has ${count} files`, hasThem, 120_000);
}

function writeFiles({ directory }: Place, names: readonly string[]): void {
  for (const name of names) writeFileSync(join(directory, name), name);
}

const setRoute = "POST /v1/set/default/set";

const kinds: Readonly<Record<string, Kind>> = {
  keys: keysIn("default"),
  lifetimes: { ...keysIn("default"), churn: expire },
  private: {
    ...keysIn("@pay"),
    prepare: ({ dataDir }) => coterieJson(["namespace", "create", "@pay"], { dataDir }),
  },
  sets: {
    deletions: 10_000,
    put: ({ send }, add) => send(setRoute, { add }),
    churn: ({ send }, keys) =>
      send(setRoute, { add: keys }).then(() => send(setRoute, { remove: keys })),
    read: `GET /v1/set/default/set/${live[1]}`,
    list: "GET /v1/set/default/set",
  },
  "multi-value": oneByOne("multi", "PUT", "v"),
  counters: oneByOne("counter", "POST", { by: "1" }),
  records: oneByOne("record", "PATCH", { set: { field: "v" } }),
  logs: oneByOne("log", "POST", "v"),
  documents: oneByOne("doc", "POST", { edits: [[0, 0, "v"]] }, "/edit"),
  folder: {
    deletions: 1_000,
    prepare: ({ dataDir, directory }) =>
      coterieJson(["folder", "add", directory, "--name", "notes"], { dataDir }),
    put: (place, names) => (writeFiles(place, names), untilFiles(place, live.length)),
    churn: async (place, names) => {
      writeFiles(place, names);
      await untilFiles(place, live.length + names.length);
      for (const name of names) rmSync(join(place.directory, name));
      await untilFiles(place, live.length);
    },
    read: `GET /v1/folders/notes/explain?path=${live[1]}`,
    list: "GET /v1/folders/notes",
    listed: [`"files":${live.length}`],
  },
};

/** Starts a daemon that has the live items and this many deletions. */
async function afterChurn(
  stack: AsyncDisposableStack,
  dataDir: string,
  kind: Kind,
  deletions: number,
): Promise<Place> {
  const daemon = await launchDaemon({ dataDir });
  stack.defer(daemon.kill);
  const { socketPath } = daemon.info;
  const send: Place["send"] = (route, body) => call({ socketPath }, route, JSON.stringify(body));
  const place = { daemon, dataDir, send, directory: `${dataDir} files` };
  mkdirSync(place.directory);
  await kind.prepare?.(place);
  await kind.put(place, live);
  const { step = 1_000 } = kind;
  for (let first = 0; first < deletions; first += step) {
    const keys = Array.from({ length: step }, (_, index) => `k${first + index}`);
    await kind.churn(place, keys);
  }
  const page = await send(kind.list);
  const isComplete = (kind.listed ?? live).every((text) => page.includes(text));
  requireThat(isComplete, `one page of ${kind.list} has all live items`);
  return place;
}

/** The daemons take turns, so that a slow moment of the machine hits both. The first half of the turns is a warm-up. */
async function mediansMs(places: readonly Place[], route: string): Promise<number[]> {
  const samples = places.map((): number[][] => []);
  for (let turn = 0; turn < 20; turn++) {
    for (const [index, { send }] of places.entries())
      samples[index]!.push(await times(50, () => send(route)));
  }
  return samples.map((turns) => median(turns.slice(10).flat()));
}

async function* measureKind(name: string, kind: Kind, folder: string): AsyncGenerator<Measurement> {
  await using stack = new AsyncDisposableStack();
  const places = await Promise.all(
    [kind.deletions, 10 * kind.deletions].map((deletions) =>
      afterChurn(stack, join(folder, `${name}-${deletions}`), kind, deletions),
    ),
  );
  for (const action of ["read", "list"] as const) {
    const [small, large] = (await mediansMs(places, kind[action])) as [number, number];
    yield {
      what: `${name}: a ${action} after ${10 * kind.deletions} deletions, to one after ${kind.deletions}`,
      wanted: 2,
      value: Number((large / small).toFixed(2)),
      unit: "times",
      details: {
        "µs with few": Math.round(1_000 * small),
        "µs with many": Math.round(1_000 * large),
      },
    };
  }
}

async function* measure(folder: string): AsyncGenerator<Measurement> {
  const names = values.only ?? Object.keys(kinds);
  requireThat(
    names.every((name) => Object.hasOwn(kinds, name)),
    `--only is one of ${Object.keys(kinds).join(", ")}`,
  );
  for (const name of names) yield* measureKind(name, kinds[name]!, folder);
}

const exitCode = withOwnLoopback();
if (exitCode === undefined) await withTemporaryFolder((folder) => report(measure(folder), values));
else process.exitCode = exitCode;

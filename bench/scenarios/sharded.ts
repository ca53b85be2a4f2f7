/** `npm run bench -- sharded`: twelve daemons share 48 namespaces with three copies each, and a thirteenth joins while clients write. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { toCoterieError } from "../../src/core/errors.ts";
import { median } from "../../src/core/percentile.ts";
import { joining } from "../../test/support/daemon-pair.ts";
import { type DaemonProcess, launchDaemon, until } from "../../test/support/daemon-process.ts";
import { type Measurement, report, requireThat, withTemporaryFolder } from "../measurement.ts";
import { withOwnLoopback } from "../own-loopback.ts";
import { times } from "../speed/runs.ts";

const members = 12;
const copies = 3;
const namespaces = Array.from({ length: 48 }, (_, index) => `@shard-${index}`);
const settleMs = 240_000;

const detailsOn = ({ client }: DaemonProcess, ns: string) =>
  client.request("GET /v1/namespaces/{ns}", { ns });

/** Resolves with `namespace member` for each copy, once all are where the last daemon expects them. */
async function untilPlaced(daemons: readonly DaemonProcess[]): Promise<Set<string>> {
  let placed: string[] = [];
  const isPlaced = async (): Promise<boolean> => {
    await sleep(1_000);
    const lists = await Promise.all(
      daemons.map(({ client }) => client.request("GET /v1/namespaces")),
    );
    const held = lists.flatMap((list, at) =>
      list.namespaces.flatMap(({ name, copy }) => (copy === null ? [] : { name, copy, at })),
    );
    placed = held.map(({ name, at }) => `${name} ${daemons[at]!.info.peerId}`);
    const hasAll =
      held.length === copies * namespaces.length && held.every(({ copy }) => copy === "ready");
    if (!hasAll || !held.some(({ at }) => at === daemons.length - 1)) return false;
    const views = await Promise.all(namespaces.map((ns) => detailsOn(daemons.at(-1)!, ns)));
    return views.every(({ placement }) =>
      placement!.members.every(({ state }) => state === "ready"),
    );
  };
  await until("the copies are in place", isPlaced, settleMs);
  return new Set(placed);
}

async function storedShare(daemons: readonly DaemonProcess[]): Promise<Measurement> {
  const bytesOn = new Map(daemons.map((daemon) => [daemon, 0]));
  let oneCopy = 0;
  for (const ns of namespaces) {
    const sizes = await Promise.all(
      daemons.map(async (daemon) => (await detailsOn(daemon, ns)).bytes ?? 0),
    );
    for (const [at, daemon] of daemons.entries())
      bytesOn.set(daemon, bytesOn.get(daemon)! + sizes[at]!);
    oneCopy += Math.max(...sizes);
  }
  const percents = Array.from(bytesOn.values(), (bytes) => (100 * bytes) / oneCopy);
  const value = Math.round(percents.reduce((sum, each) => sum + each) / daemons.length);
  const details = {
    oneCopyBytes: oneCopy,
    fullestPercent: Math.round(Math.max(...percents)),
    emptiestPercent: Math.round(Math.min(...percents)),
  };
  return {
    what: "values stored, of what full replication takes",
    wanted: 26,
    value,
    unit: "%",
    details,
  };
}

async function* forwardingCost(daemons: readonly DaemonProcess[]): AsyncGenerator<Measurement> {
  const ns = namespaces[0]!;
  const held = await Promise.all(daemons.map(async (daemon) => (await detailsOn(daemon, ns)).copy));
  const getMs = async ({ client }: DaemonProcess, count = 300): Promise<number> =>
    median(await times(count, () => client.request("GET /v1/kv/{ns}/{key}", { ns, key: "0" })));
  const forwarder = daemons[held.indexOf(null)]!;
  const [local, forwarded]: [number[], number[]] = [[], []];
  for (let round = 0; round < 7; round++) {
    local.push(await getMs(daemons[held.indexOf("ready")]!));
    forwarded.push(await getMs(forwarder));
  }
  const shown = (ms: number): number => Number(ms.toFixed(2));
  const details = { localMs: shown(median(local)), forwardedMs: shown(median(forwarded)) };
  yield {
    what: "what forwarding adds to a get",
    wanted: 2,
    value: shown(median(forwarded) - median(local)),
    unit: "ms",
    details,
  };

  // all that the forwarder receives is delayed, so each round trip costs the delay once
  const latencyMs = 100;
  const links = daemons.map(({ info: { peerId } }) => ({ peerId, latencyMs }));
  await forwarder.client.request("PUT /v1/faults", { json: { blockedPeers: [], links } });
  const delayedMs = await getMs(forwarder, 21);
  await forwarder.client.request("PUT /v1/faults", { json: { blockedPeers: [] } });
  requireThat(delayedMs >= latencyMs, "the delay applies to a forwarded get");
  yield {
    what: "round trips of a forwarded get",
    wanted: 1,
    value: Math.round(delayedMs / latencyMs),
    unit: "times",
    details: { latencyMs, delayedMs: shown(delayedMs) },
  };
}

/** Each daemon writes to all namespaces in turn. */
async function writeUntil(ended: AbortSignal, daemons: readonly DaemonProcess[]) {
  const written: { readonly ns: string; readonly key: string }[] = [];
  const errors: string[] = [];
  const writeOn = async ({ client }: DaemonProcess, at: number): Promise<void> => {
    for (let count = 0; !ended.aborted; count++) {
      const target = {
        ns: namespaces[(4 * at + count) % namespaces.length]!,
        key: `${at}/${count}`,
      };
      await client
        .request("PUT /v1/kv/{ns}/{key}", { ...target, type: "text/plain", body: "v" })
        .then(
          () => written.push(target),
          (error: unknown) => errors.push(toCoterieError(error).message),
        );
      await sleep(100);
    }
  };
  await Promise.all(daemons.map(writeOn));
  for (const message of new Set(errors)) process.stderr.write(`a write failed: ${message}\n`);
  return { written, failed: errors.length };
}

async function* measure(folder: string): AsyncGenerator<Measurement> {
  await using stack = new AsyncDisposableStack();
  const daemons: DaemonProcess[] = [];
  const add = async (): Promise<void> => {
    const name = `node-${daemons.length}`;
    const ticket = daemons[0] ? await joining(daemons[0]) : [];
    const words = ["--name", name, "--enable-faults", ...ticket];
    daemons.push(
      stack.adopt(await launchDaemon({ dataDir: join(folder, name), words }), ({ kill }) => kill()),
    );
  };
  while (daemons.length < members) await add();
  const { client } = daemons[0]!;
  for (const ns of namespaces) {
    await client.request("POST /v1/namespaces/{ns}", { ns, json: { write: ["all"], copies } });
    const ops = Array.from({ length: 500 }, (_, key) => ({
      key: `${key}`,
      value: randomBytes(500).toString("hex"),
    }));
    await client.request("POST /v1/kv/{ns}", { ns, json: { ops } });
  }
  const before = await untilPlaced(daemons);
  yield await storedShare(daemons);
  yield* forwardingCost(daemons);

  const ended = new AbortController();
  const writing = writeUntil(ended.signal, [...daemons]);
  const beganMs = performance.now();
  const after = await add()
    .then(() => untilPlaced(daemons))
    .finally(() => ended.abort());
  const tookMs = Math.round(performance.now() - beganMs);
  const moved = [...after].filter((copy) => !before.has(copy));
  requireThat(
    moved.every((copy) => copy.endsWith(daemons.at(-1)!.info.peerId)),
    "only the new member gets copies",
  );
  // the number is binomial, with a mean of 7.7% and a standard deviation of 2%
  yield {
    what: "copies that a thirteenth member moves",
    wanted: 14,
    value: Math.round((100 * moved.length) / after.size),
    unit: "%",
    details: { moved: moved.length, of: after.size, tookMs },
  };

  const { written, failed } = await writing;
  await sleep(6_000); // for the third copies
  let lost = 0;
  for (const daemon of daemons) {
    for (const target of written.filter(({ ns }) => after.has(`${ns} ${daemon.info.peerId}`))) {
      await daemon.client.request("GET /v1/kv/{ns}/{key}", target).catch(() => lost++);
    }
  }
  yield {
    what: "acknowledged writes missing on a holder",
    wanted: 0,
    value: lost,
    unit: "times",
    details: { written: written.length, failed },
  };
}

process.exitCode = withOwnLoopback();
if (process.exitCode === undefined)
  await withTemporaryFolder((folder) => report(measure(folder), { json: false }));

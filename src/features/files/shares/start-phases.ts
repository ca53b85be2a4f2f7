/** The phases in which `startFiles` builds the parts of shared files, in the order that they run. */
import { BackgroundTask } from "../../../core/background-task.ts";
import { parseByteSize } from "../../../core/units.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { Announcer } from "./copies/announcer.ts";
import { BlockStore } from "./blocks/block-store.ts";
import { CopyRepair } from "./copies/copy-repair.ts";
import { DropProof } from "./copies/drop-copy.ts";
import { FreeSpaceCache, freeSpaceOf } from "./copies/free-space.ts";
import { Handover } from "./copies/handover.ts";
import { HeldVersions } from "./copies/held-versions.ts";
import { LocalCopies } from "./copies/local-copies.ts";
import { PinFetcher } from "./pins/pin-fetcher.ts";
import type { PinFile } from "./pins/pin-file.ts";
import { PinNames } from "./pins/pin-names.ts";
import { Pins } from "./pins/pins.ts";
import { ReadRequests } from "./copies/read-requests.ts";
import { Replicator, type ReplicatorDeps } from "./copies/replicator.ts";
import type { AllocationCandidates } from "./copies/allocation.ts";
import type { RemoteCopiesDeps } from "./copies/remote-copies.ts";
import { ShareCatalog } from "./share-catalog.ts";
import { ShareData } from "./copies/share-data.ts";
import type { ShareProtection } from "./share-protection.ts";
import { createShareState } from "./share-state.ts";
import { startTransfers } from "../transfer/transfer.ts";
import type { TransferTools } from "../transfer/index.ts";

/** What the parts that fetch, keep or drop copies have in common. */
type Copies = ReplicatorDeps & RemoteCopiesDeps;

/** Opens the block store, serves its blocks, and tracks which members have which copies. */
export async function startCopies(context: FeatureContext, tools: TransferTools) {
  const { clock, log, machine, metrics, node, paths, random, store } = context;
  const folder = paths.blocks;
  const quotaBytes = (): number => parseByteSize(context.config().files.quota) ?? 0;
  const blocks = await BlockStore.open({ clock, log, metrics, store, folder, quotaBytes });
  const shares = createShareState(context);
  const sizeOf = (root: string): number | undefined => catalog.get(root)?.bytes;
  const transfers = startTransfers({ ...context, ...tools, blocks, shares, sizeOf });
  const announcer = new Announcer({ blocks, providers: transfers.providers, clock, log });
  const candidates = allocationCandidates(context, blocks);
  const held = new HeldVersions(context);
  const local = new LocalCopies({ blocks, clock });
  const catalog = new ShareCatalog({ shares, candidates, clock });
  await catalog.start();
  const remote = {
    catalog,
    candidates,
    fetcher: transfers.fetcher,
    clock,
    random,
    log,
    askerOf: (peer, signal) => node.durability.askerOf(peer, signal),
    concurrent: () => (machine.isMetered ? 0 : context.config().files.concurrent),
  } satisfies RemoteCopiesDeps & Pick<ReplicatorDeps, "concurrent">;
  const proof = new DropProof({ ...remote, blocks, shares, held, local, metrics });
  const copies = { ...remote, blocks, shares, held, local, metrics, proof, announcer };
  return { copies, transfers, reads: new ReadRequests({ blocks, local, clock }) };
}

function allocationCandidates(context: FeatureContext, blocks: BlockStore): AllocationCandidates {
  const { admission, clock, identity, members } = context;
  const self = identity.peer;
  const freeSpaces = new FreeSpaceCache(context);
  return {
    self,
    list: () =>
      members
        .list(clock.wallMs())
        .filter(({ peer }) => !admission.roster.isUntrusted(peer))
        .map(({ peer, status }) => ({
          peer,
          status,
          freeBytes: peer === self ? freeSpaceOf(blocks.usage()).free : freeSpaces.get(peer)?.free,
        })),
    onChange: (handler) => {
      const unsubscribe = [members.onChange(handler), freeSpaces.onChange(handler)];
      return () => {
        for (const stop of unsubscribe) stop();
      };
    },
  };
}

export async function openPins(copies: Copies, protection: ShareProtection, pinFile: PinFile) {
  const pins = new Pins(copies, pinFile);
  await pins.adopt(() => protection.knownNames());
  const pinFetcher = new PinFetcher({ ...copies, pins });
  const pinFetches = new BackgroundTask(copies, {
    failure: "could not update pins",
    work: (signal) => pinFetcher.round(signal),
  });
  const pinNames = new PinNames({ ...copies, pins, protection });
  const namings = new BackgroundTask(copies, {
    failure: "could not name pins",
    work: (signal) => pinNames.round(signal),
  });
  return { pins, pinFetcher, pinNames, rounds: [pinFetches, namings] };
}

export function startReplication(
  { node, store }: FeatureContext,
  copies: Copies,
  afterScan: readonly BackgroundTask[],
  recordedWholeAt: number | undefined,
) {
  const handover = new Handover(copies);
  const handovers = new BackgroundTask(copies, {
    failure: "could not hand over replicas",
    work: (signal) => handover.round(signal),
  });
  const rounds = [handovers, ...afterScan];
  const onScanned = (): void => void Promise.all(rounds.map((each) => each.run()));
  const replicator = new Replicator({ ...copies, onScanned });
  const repair = new CopyRepair({ ...copies, recordedWholeAt });
  const onDamaged = repair.add.bind(repair);
  const onChange = (): void => node.durability.onChange();
  const data = new ShareData({ ...copies, store, replicator, onDamaged }, onChange);
  replicator.start();
  repair.start();
  return { data, handover, handovers, repair, replicator, rounds };
}

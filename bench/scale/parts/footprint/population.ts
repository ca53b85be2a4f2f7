/** Fills a data directory with what the members of a large network leave in every node's store. The members themselves never run. */
import { encodeUtf8 } from "../../../../src/core/codec.ts";
import { registerEntry } from "../../../../src/crdt/register.ts";
import { openState } from "../../../../src/daemon/open-state.ts";
import { ensureNode } from "../../../../src/daemon/setup.ts";
import { version } from "../../../../src/host/system.ts";
import { encodeMetadata, memberKey } from "../../../../src/membership/metadata.ts";
import type { Entry } from "../../../../src/state/format/entry.ts";
import { timestampAt } from "../../../../src/state/hybrid-clock.ts";
import { rosterNamespace, statementEntry } from "../../../../src/state/format/statements.ts";
import { VersionVector } from "../../../../src/state/deletions/version-vector.ts";
import { Roster } from "../../../../src/trust/roster.ts";
import { ranks, signGrant } from "../../../../src/trust/statement.ts";
import {
  makeBatch,
  type TestWriter,
  testWriter,
  writerBytesOf,
} from "../../../../harness/state.ts";

const membersPerTransaction = 250;
const filesQuotaBytes = 10 * 2 ** 30;

/** All members but the founder. */
export function otherMembers(members: number): TestWriter[] {
  return Array.from({ length: members - 1 }, (_, index) => testWriter(`member ${index}`));
}

/**
 * Founds a network in `dataDir`. Each of the `others` gets a grant for one shared ticket, publishes its metadata and its free space, and
 * enters the version vector. Every entry is a batch of its own, as when members join one at a time.
 */
export async function populate(dataDir: string, others: readonly TestWriter[]): Promise<void> {
  const { node } = await ensureNode({ dataDir, name: "founder" });
  const roster = new Roster(node.network.id);
  roster.add([node.grant!]);
  const issuer = roster.issuer(node.identity)!;
  const terms = { rank: ranks.member, invitation: testWriter("ticket").identity.publicKey };
  const { store, state } = openState(node, { roster });
  const versions = new VersionVector(store, () => state.author.writer);
  for (let from = 0; from < others.length; from += membersPerTransaction) {
    const some = others.slice(from, from + membersPerTransaction);
    const nowMs = Date.now();
    const stamp = timestampAt(nowMs);
    const grants = some.map(({ identity }) => {
      const grant = signGrant(issuer, { ...terms, subject: identity.publicKey, signedAtMs: nowMs });
      return { namespace: rosterNamespace, entries: [statementEntry(grant)] };
    });
    state.author.write(grants, nowMs);
    const bundles = some.flatMap((writer) => ownBundles(writer, node.network.id, stamp));
    const results = state.ingestAll(bundles, node.identity.peer, nowMs);
    const refused = results.find(({ applied }) => applied === 0);
    if (refused !== undefined) throw new Error(`a member's entry was refused: ${refused.reason}`);
    const written = some.map((writer) => ({ writer: writerBytesOf(writer), stamp: stamp + 1n }));
    versions.merge(written, stamp + 1n);
    await store.flushed();
  }
  await store.close();
}

function ownBundles(writer: TestWriter, network: Uint8Array, stamp: bigint): Uint8Array[] {
  const { peer } = writer.identity;
  const entries = (key: string, bytes: Uint8Array): Entry[] => [
    registerEntry(key, { kind: "json", bytes }),
  ];
  const metadata = encodeMetadata({ name: peer.slice(-8), version, offline: false });
  const space = encodeUtf8(JSON.stringify({ quota: filesQuotaBytes, free: filesQuotaBytes }));
  const common = { writer, network, namespace: "sys" };
  const first = makeBatch({ ...common, stamp, entries: entries(memberKey(peer), metadata) });
  const next = { ...common, seq: 2n, prev: first.hash, stamp: stamp + 1n };
  const second = makeBatch({ ...next, entries: entries(`${memberKey(peer)}/files`, space) });
  return [first.bundle(), second.bundle()];
}

/** In 4c7cefb, everyone with the network's secret was a member. Now members have grants, which the founder's key can sign. */
import { equals } from "uint8arrays/equals";
import { badFormat, decodeUtf8 } from "../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { fromHex } from "../../core/hex.ts";
import { formatKeyFile, identityFromSeed, parseKeyFile } from "../../core/identity.ts";
import { publicKeyOf } from "../../core/ids.ts";
import { validTags } from "../../core/tags.ts";
import { networkIdOf } from "../../core/network.ts";
import { formatNetworkFile, parseNetworkFile, parseObject } from "../../core/network-file.ts";
import type { PeerId } from "../../core/ports.ts";
import { systemClock } from "../../host/system.ts";
import { decodeMetadata, memberKey } from "../../membership/metadata.ts";
import { timestampMs } from "../../state/hybrid-clock.ts";
import { rosterNamespace, statementEntry } from "../../state/format/statements.ts";
import { decodeGrant, ranks, signGrant } from "../../trust/statement.ts";
import { getRegister } from "../../crdt/register.ts";
import type { NodeFiles, Target } from "../step.ts";

/** Turns `owner.key` into `root.key`, and the origin of the network into the founder's grant. Other members have neither. */
export function migrateFounderFiles(before: NodeFiles): NodeFiles {
  const files = new Map(before);
  files.delete("owner.key");
  const read = <T>(name: string, parse: (text: string) => T): T => {
    try {
      return parse(before.get(name) ?? badFormat("it is missing"));
    } catch (error) {
      const hint = "put it back, or restore a backup; do not remove other files";
      throw new CoterieError(
        "BAD_DATA_DIR",
        `cannot migrate ${name}: ${toCoterieError(error).message}`,
        { hint },
      );
    }
  };
  const { ownerPublicKey, nonce, ...rest } = read("network.json", parseObject);
  const record = read("network.json", () => parseNetworkFile(JSON.stringify(rest)));
  if (ownerPublicKey === undefined) return files;
  const root = read("owner.key", (text) => {
    const identity = identityFromSeed(
      parseKeyFile("root", text.replace("coterie-owner-v1", "coterie-root-v1")),
    );
    const proof = { rootPublicKey: identity.publicKey, nonce: fromHex(nonce as string) };
    return equals(networkIdOf(proof), record.keys.id)
      ? { identity, proof }
      : badFormat("it is the key of another network");
  });
  const subject = identityFromSeed(
    read("identity.key", (text) => parseKeyFile("identity", text)),
  ).publicKey;
  const grant = signGrant(root, { subject, rank: ranks.owner, signedAtMs: systemClock.wallMs() });
  files.set("root.key", formatKeyFile("root", root.identity.seed));
  files.set("network.json", formatNetworkFile({ ...record, grant: grant.encoded }));
  return files;
}

/**
 * On the founder, grants every author, since peers refuse the entries of anyone who never had a grant. Each gets its grant when it
 * first connects. Returns what the user should know.
 */
export function admitAuthors(
  target: Target,
  files: NodeFiles,
  authors: Iterable<PeerId>,
): string[] {
  const { state, identity, network } = target;
  const { grant } = parseNetworkFile(files.get("network.json")!);
  if (grant === undefined)
    return ["this node is admitted again once the machine that created the network is upgraded"];
  const proof = decodeGrant(grant, network);
  const others = [...authors].filter((peer) => peer !== identity.peer);
  // as old as the data, so that restoring it again does not replace later grants and their tags
  const signedAtMs = Math.min(timestampMs(state.clock.last), systemClock.wallMs());
  const grants = others.map((peer) =>
    signGrant({ identity, proof }, { subject: publicKeyOf(peer), rank: ranks.member, signedAtMs }),
  );
  state.author.write(
    [proof, ...grants].map((each) => ({
      namespace: rosterNamespace,
      entries: [statementEntry(each)],
    })),
    systemClock.wallMs(),
  );
  return [
    "these machines remain members; remove any that should not with: coterie members remove PEER",
    ...[identity.peer, ...others].map((peer) => `  ${peer} ${describe(target, peer)}`),
    "their tags are labels now; to let access rules rely on one, run: coterie members tag PEER NAME=VALUE",
  ];
}

/** The name and tags that a member gave itself. */
function describe({ state }: Target, peer: PeerId): string {
  const bytes = getRegister(state, "sys", memberKey(peer))?.value.bytes;
  const name = bytes && decodeMetadata(bytes)?.name;
  if (bytes === undefined || name === undefined) return "(no name)";
  const tags = Object.entries(validTags(parseObject(decodeUtf8(bytes))["tags"]));
  return [name, ...tags.map((tag) => tag.join("="))].join(" ");
}

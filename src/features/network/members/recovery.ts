/**
 * The root key of the network: the only key that makes owners. It is created with the network, shown to the user once, and
 * then deleted, so that no disk has it. Written down, it makes any member an owner again.
 *
 * Its text is base32 of the seed (32 bytes) and the first 3 bytes of a checksum, in groups of four.
 */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { base32 } from "multiformats/bases/base32";
import { type Static, Type } from "typebox";
import { equals } from "uint8arrays/equals";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { Ok } from "../../../api/schema.ts";
import { bytesKey, concatBytes } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import { limits } from "../../../core/limits.ts";
import { domainTag, type Identity, identityFromSeed, sha256 } from "../../../core/identity.ts";
import type { StoreReader } from "../../../core/ports.ts";
import { readNetworkRootKey } from "../../../host/data-dir/node-files.ts";
import { metaKey } from "../../../state/storage/tables.ts";
import { type Grant, type Issuer, originOf, ranks, signGrant } from "../../../trust/statement.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { checkClaim } from "../../../host/data-dir/claim.ts";

const seedBytes = 32;
const checksumBytes = 3;
/** The row is in the store, which goes with the root key when the node leaves its network. */
const shownKey = metaKey("root-key-shown/1");

type RecoveryContext = Pick<FeatureContext, "admission" | "clock" | "identity" | "paths" | "store">;

export const RootKey = Type.Object(
  { rootKey: Type.Union([Type.String(), Type.Null()], { description: "null if it is not here" }) },
  { title: "RootKey" },
);

export const RootKeyText = Type.String({ minLength: 1, maxLength: 256 });

const RecoverRequest = Type.Object(
  { rootKey: RootKeyText },
  { title: "RecoverRequest", additionalProperties: false },
);

function checksumOf(seed: Uint8Array): Uint8Array {
  return sha256(concatBytes(domainTag("coterie/root-key"), seed)).subarray(0, checksumBytes);
}

export function formatRootKey({ seed }: Pick<Identity, "seed">): string {
  const text = base32.baseEncode(concatBytes(seed, checksumOf(seed)));
  return (text.match(/.{1,4}/g) ?? []).join("-");
}

/** Ignores case, spaces and hyphens. Throws `BAD_REQUEST`. */
export function parseRootKey(text: string): Identity {
  let bytes = new Uint8Array(0);
  try {
    bytes = new Uint8Array(base32.baseDecode(text.toLowerCase().replace(/[\s-]/g, "")));
  } catch {
    // not base32: refused below like a mistyped one
  }
  const seed = bytes.subarray(0, seedBytes);
  const isWhole = bytes.length === seedBytes + checksumBytes;
  if (isWhole && equals(checksumOf(seed), bytes.subarray(seedBytes))) return identityFromSeed(seed);
  throw new CoterieError("BAD_REQUEST", "this is not a root key, or a character is wrong", {
    hint: "it has 14 groups of four letters and digits; letter O and digit 0, l and 1 look alike: there is no 0 and no 1",
  });
}

async function readRootKey({ admission, identity, paths }: RecoveryContext) {
  const grant = admission.roster.proofOf(identity.publicKey);
  return readNetworkRootKey(paths, grant && originOf(grant));
}

/** Returns what signs as the root key. Throws `BAD_REQUEST`, and `REFUSED` for the key of another network. */
export function rootIssuer(grant: Grant | undefined, text: string): Issuer {
  const identity = parseRootKey(text);
  if (grant === undefined) {
    throw new CoterieError("REFUSED", "this node has not joined the network yet", {
      hint: "first: coterie join",
    });
  }
  const proof = originOf(grant);
  if (equals(proof.rootPublicKey, identity.publicKey)) return { identity, proof };
  throw new CoterieError("REFUSED", "this is the root key of another network");
}

/** Makes this node an owner. Throws as `rootIssuer`, and `CONFLICT` for an owner. */
async function recover(
  { admission, clock, identity }: RecoveryContext,
  { rootKey }: Static<typeof RecoverRequest>,
): Promise<void> {
  const { roster } = admission;
  const grant = roster.proofOf(identity.publicKey);
  const issuer = rootIssuer(grant, rootKey);
  if (roster.hasRank(identity.peer, ranks.owner)) {
    throw new CoterieError("CONFLICT", "this node is already an owner");
  }
  const removals = roster.standings.removals.get(bytesKey(identity.publicKey)) ?? [];
  const signed = signGrant(issuer, {
    subject: identity.publicKey,
    rank: ranks.owner,
    tags: grant!.tags,
    signedAtMs: Math.max(clock.wallMs(), grant!.signedAtMs + 1),
    overrides: removals.slice(-limits.grantOverridesMax).map(({ hash }) => hash),
  });
  await admission.publish([signed]);
}

export function recoveryRoutes(context: RecoveryContext) {
  return [
    defineRoute("GET /v1/network/root-key", {
      summary: "Read the root key of the network, if it is still on this machine",
      response: { as: "json", schema: RootKey },
      handle: async () => {
        const rootKey = await readRootKey(context);
        return jsonReply({ rootKey: rootKey === undefined ? null : formatRootKey(rootKey) });
      },
    }),
    defineRoute("POST /v1/network/root-key/shown", {
      summary: "Note that the user has the root key, so that sync counts what only that key opens",
      response: { as: "json", schema: Ok },
      handle: async () => {
        context.store.transaction((tx) => tx.put(shownKey, Uint8Array.of(1)));
        await context.store.flushed();
        return jsonReply({ ok: true });
      },
    }),
    defineRoute("DELETE /v1/network/root-key", {
      summary: "Delete the root key from this machine, once it is written down",
      response: { as: "json", schema: Ok },
      handle: async () => {
        checkClaim(context.paths.rootKey);
        await rm(context.paths.rootKey, { force: true });
        return jsonReply({ ok: true });
      },
    }),
    defineRoute("POST /v1/network/recover", {
      summary: "Make this node an owner, with the root key",
      body: { as: "json", schema: RecoverRequest },
      response: { as: "json", schema: Ok },
      handle: async ({ body }) => {
        await recover(context, body.value);
        return jsonReply({ ok: true });
      },
    }),
  ];
}

/** True for an untrusted member and for a keeper, where nothing may advise entering the root key. */
export function refusesRootKey({ node, state }: Pick<FeatureContext, "node" | "state">): boolean {
  const { policies, self } = node.scopes;
  return state.isUntrusted || policies.all().some((policy) => policy.keepers().includes(self));
}

export function isRootKeyHere({ paths }: Pick<RecoveryContext, "paths">): boolean {
  return existsSync(paths.rootKey);
}

export function wasRootKeyShown(store: StoreReader): boolean {
  return store.get(shownKey) !== undefined;
}

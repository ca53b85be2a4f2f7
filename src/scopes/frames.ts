/** The frames of `/coterie/scope/1.0.0` besides those of reconciliation. Layout: docs/reference/formats/wire.md, "Private namespaces". */
import { badFormat, BinaryReader, BinaryWriter } from "../core/codec.ts";
import { fromHex, toHex } from "../core/hex.ts";
import { hashBytes } from "../core/ids.ts";
import type { PeerId } from "../core/ports.ts";
import type { ScopeId } from "./genesis.ts";
import { scopeLimits } from "./limits.ts";

/** The first frame of each side of a session. */
export type Greeting = {
  readonly kind: "greeting";
  readonly scope: ScopeId;
  readonly isReady: boolean;
  /** See `Policy.writersHash`. */
  readonly writersHash: string;
  readonly wallMs: number;
  /** The time of the newest entry. */
  readonly newestMs: number;
};

export type Push = {
  readonly kind: "push";
  readonly scope: ScopeId;
  /** Peers that need not get it again, by `tagOf`. */
  readonly informed: readonly string[];
  readonly bundle: Uint8Array;
};

/** Asks for a receipt, see receipts.ts. */
export type Handover = {
  readonly kind: "handover";
  readonly scope: ScopeId;
  readonly bundle: Uint8Array | undefined;
};

/** `denial` answers a greeting or a handover. Policies differ for a while, so it is no fault of either side. */
export type ScopeFrame =
  | Greeting
  | Push
  | Handover
  | { readonly kind: "denial" }
  | { readonly kind: "receipt" };

const kinds = ["greeting", "denial", "push", "handover", "receipt"] as const;
const tagChars = 8;

/** If two are equal, reconciliation delivers the batch. */
export const tagOf = (peer: PeerId): string => peer.slice(-tagChars);

export function encodeScopeFrame(frame: ScopeFrame): Uint8Array {
  const out = new BinaryWriter().u8(kinds.indexOf(frame.kind) + 1);
  if (frame.kind === "denial" || frame.kind === "receipt") return out.finish();
  out.bytes(fromHex(frame.scope));
  if (frame.kind === "handover") return out.bytes(frame.bundle ?? new Uint8Array(0)).finish();
  if (frame.kind === "push") {
    const informed = frame.informed.slice(-scopeLimits.informedMax);
    return out.prefixedText(informed.join("")).bytes(frame.bundle).finish();
  }
  out.u8(Number(frame.isReady)).bytes(fromHex(frame.writersHash));
  return out.u48(frame.wallMs).u48(frame.newestMs).finish();
}

/** Throws `BAD_FORMAT`. Later versions may append to a greeting or a denial. */
export function decodeScopeFrame(bytes: Uint8Array): ScopeFrame {
  const reader = new BinaryReader(bytes);
  const kind = kinds[reader.u8() - 1] ?? badFormat("an unknown frame");
  if (kind === "denial" || kind === "receipt") return { kind };
  const scope = toHex(reader.bytes(hashBytes));
  if (kind === "handover") {
    return {
      kind,
      scope,
      bundle: reader.remaining > 0 ? reader.bytes(reader.remaining) : undefined,
    };
  }
  if (kind === "push") {
    const tags = String.fromCharCode(...reader.prefixed(scopeLimits.informedMax * tagChars));
    if (!/^(?:\w{8})*$/.test(tags)) badFormat("invalid tags of peers");
    const informed = tags.match(/\w{8}/g) ?? [];
    return { kind, scope, informed, bundle: reader.bytes(reader.remaining) };
  }
  const [isReady, writersHash] = [reader.u8() === 1, toHex(reader.bytes(16))];
  return { kind, scope, isReady, writersHash, wallMs: reader.u48(), newestMs: reader.u48() };
}

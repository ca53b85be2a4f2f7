/** Asks a member whether it has had versions of keys. Layout: docs/reference/formats/wire.md, "Versions of keys". */
import { badFormat, BinaryReader, BinaryWriter, decodeUtf8 } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import { isNamespace } from "../../../core/ids.ts";
import { limits } from "../../../core/limits.ts";
import type { PeerId } from "../../../core/ports.ts";
import { registerKeyRef } from "../../../crdt/register.ts";
import { scopeNamespace } from "../../../private-namespaces/genesis.ts";
import { decodeKey } from "../../../state/format/entry.ts";
import type { Span } from "../../../history/history.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { memberCalls } from "../../framework/member-calls.ts";
import { versionQuestionsMax } from "./limits.ts";

const protocol = { purpose: "/coterie/versions/1.0.0" };

export type VersionQuestion = { readonly key: string; readonly span: Span };

/** `ns` is a public namespace, or `@` and the id of a private one. Resolves with the keys that the member has had in their span. */
export type AskVersions = (
  peer: PeerId,
  ns: string,
  questions: readonly VersionQuestion[],
  signal: AbortSignal,
) => Promise<string[]>;

export function versionAsker(context: FeatureContext): AskVersions {
  const calls = memberCalls(context, protocol);
  return async (peer, ns, questions, signal) => {
    const out = new BinaryWriter().prefixedText(ns);
    for (const { key, span } of questions) out.prefixedText(key).u64(span.after).u64(span.before);
    const answer = await calls.call(peer, out.finish(), signal);
    return questions.filter((_question, at) => answer[at] === 1).map(({ key }) => key);
  };
}

/** Returns a function that stops it. */
export function answerVersions(context: FeatureContext): () => void {
  return memberCalls(context, protocol).serve(async (peer, request) => {
    const reader = new BinaryReader(request);
    const { state, namespace } = placeFor(
      context,
      peer,
      decodeUtf8(reader.prefixed(limits.keyBytesMax)),
    );
    const answer: number[] = [];
    while (reader.remaining > 0) {
      if (answer.length === versionQuestionsMax) badFormat("too many keys");
      const key = decodeKey(reader.prefixed(limits.keyBytesMax));
      const span = { after: reader.u64(), before: reader.u64() };
      answer.push(Number(state.history.hasVersionIn(registerKeyRef(namespace, key), span)));
    }
    return Uint8Array.from(answer);
  });
}

function placeFor({ node, state }: FeatureContext, peer: PeerId, ns: string) {
  if (isNamespace(ns)) return { state, namespace: ns };
  const held = node.scopes.get(ns.slice(1));
  if (!held?.sync.maySendTo(peer)) throw new CoterieError("UNREACHABLE", "no copy, or no access");
  return { state: held.current.state, namespace: scopeNamespace };
}

/** What a hostile or broken keeper does: it drops, replays, forks, damages and forges. */
import { BinaryWriter, encodeUtf8 } from "../../src/core/codec.ts";
import { fromHex } from "../../src/core/hex.ts";
import { publicKeyOf } from "../../src/core/ids.ts";
import { registerEntry } from "../../src/crdt/register.ts";
import { audienceOf, encodeCommit, idOf } from "../../src/features/files/keepers/format/commit.ts";
import { writeRecord } from "../../src/features/files/keepers/format/records.ts";
import { decodeRequest, encodeResponse } from "../../src/features/files/keepers/protocol.ts";
import { spareOf, withoutSpareSuffix } from "../../src/features/files/keepers/server/spares.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import { rootKey } from "../../harness/trust.ts";
import type { Prng } from "../engine/prng.ts";
import { SimDisk } from "../machine/sim-disk.ts";
import { sealEnvelope } from "./envelopes.ts";
import type { Files } from "./keeper-disk.ts";
import type { Member } from "./member.ts";

export function flipBit(bytes: Uint8Array, prng: Prng): Uint8Array {
  const at = prng.below(bytes.length);
  return Uint8Array.from(bytes, (byte, index) =>
    index === at ? byte ^ (1 << prng.below(8)) : byte,
  );
}

export class Hostility {
  /** The share of its answers that are lies. */
  lies: number;
  readonly #keeper: Member;
  readonly #prng: Prng;
  readonly #snapshots: Files[] = [new Map()];
  /** Earlier answers, by the kind of request. */
  readonly #answers = new Map<string, Uint8Array[]>();

  constructor(keeper: Member, prng: Prng) {
    this.#keeper = keeper;
    this.#prng = prng;
    this.lies = prng.pick([0, 0, 0.02, 0.1]);
  }

  /** Harms its disk, and returns how. */
  strike(): string {
    const [{ disk }, prng] = [this.#keeper, this.#prng];
    const earlier = prng.pick(this.#snapshots);
    this.#snapshots.push(new Map(disk.files));
    const kind = prng.pick([
      "rolls back",
      "rolls back",
      "drops",
      "drops",
      "damages",
      "damages",
      "mixes",
      "forges",
    ]);
    const path = prng.pick([...disk.files.keys()]) as string | undefined;
    if (kind === "rolls back") disk.files = new Map(earlier);
    else if (kind === "mixes")
      disk.files = new Map([...disk.files, ...earlier.entries().filter(() => prng.chance(0.5))]);
    else if (kind === "forges") this.#forge();
    else if (path === undefined) return "waits";
    else this.#harm(path, kind === "drops");
    return kind;
  }

  /** Its spare usually goes too, since nothing would happen otherwise. */
  #harm(path: string, drops: boolean): void {
    const [{ files }, name] = [this.#keeper.disk, withoutSpareSuffix(path)];
    for (const each of this.#prng.chance(0.8) ? [name, spareOf(name)] : [path]) {
      if (drops) files.delete(each);
      else if (files.has(each)) files.set(each, flipBit(files.get(each)!, this.#prng));
    }
  }

  async answer(request: Uint8Array, honest: () => Promise<Uint8Array>): Promise<Uint8Array> {
    const [{ kind }, prng] = [decodeRequest(request), this.#prng];
    const earlier = this.#answers.get(kind) ?? [];
    const lie = prng.chance(this.lies)
      ? prng.pick(["ignores", "replays", "garbles", "denies"])
      : undefined;
    if (lie === "ignores") return encodeResponse({ status: "ok" });
    if (lie === "replays" && earlier.length > 0) return prng.pick(earlier);
    const response = await honest();
    this.#answers.set(kind, [...earlier.slice(-20), response]);
    if (lie === "denies")
      return encodeResponse({ status: prng.pick(["outdated", "full"] as const) });
    return lie === "garbles" ? flipBit(response, prng) : response;
  }

  /** Appends a commit of its own that is right in every other way. */
  #forge(): void {
    const { disk, node, policy } = this.#keeper;
    const last = [...disk.files.keys()]
      .filter((path) => /\/commit-\d+$/.test(path))
      .toSorted()
      .at(-1);
    if (last === undefined || policy === undefined) return;
    const [{ identity, peer }, random] = [node, this.#prng];
    const store = new SimDisk("forgery", random, { flushesEarly: false }).open(node.process!.clock);
    const state = new StateWithHistory({
      store,
      identity,
      random,
      network: fromHex(policy.id),
      origin: "",
    });
    const entries = [registerEntry("forged", { kind: "text", bytes: encodeUtf8("value") })];
    const records = new BinaryWriter();
    writeRecord(records, {
      kind: "bundle",
      bundle: state.author.write([{ namespace: scopeNamespace, entries }], node.wallMs())[0]!
        .bundle,
    });
    const number = Number(last.slice(-12)) + 1;
    const commit = encodeCommit(
      identity,
      { scope: policy.id, keeper: peer },
      {
        number,
        previous: idOf(disk.files.get(last)!),
        isCheckpoint: false,
        audience: audienceOf(policy, peer),
        packs: [],
        segments: [],
        sealed: sealEnvelope(
          random,
          [rootKey.publicKey, ...policy.members().map(publicKeyOf)],
          records.finish(),
        ),
      },
    );
    disk.files.set(last.slice(0, -12) + String(number).padStart(12, "0"), commit);
  }
}

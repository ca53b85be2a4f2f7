/** The child's side of a call: it reads a member's note, and punches a hole to the key in it. */
import { setTimeout as sleep } from "node:timers/promises";
import type { DhtAccess, DhtStream } from "./hyperdht.ts";
import { dhtLimits } from "./limits.ts";
import type { Listener } from "./listener.ts";
import type { CallFailure } from "./messages.ts";
import { type Note, openNote, subkey } from "./notes.ts";

type CallerDeps = DhtAccess & { readonly listener: Pick<Listener, "isSymmetric" | "checkAddress"> };
type Outcome = DhtStream | CallFailure;

/** With these errors, nobody has answered under the listening key. Notes outlast their writers. */
const absentCodes: readonly unknown[] = ["PEER_NOT_FOUND", "PEER_CONNECTION_FAILED"];

export async function callMember(deps: CallerDeps, keys: readonly string[]): Promise<Outcome> {
  const deadline = AbortSignal.timeout(dhtLimits.callMs);
  const found = await Promise.all(keys.map(async (key) => ({ key, note: await read(deps, key) })));
  for (const { key, note } of found) {
    const outcome = note === undefined ? "absent" : await punch(deps, key, note, deadline);
    if (outcome !== "absent") return outcome;
  }
  return "absent";
}

async function read({ dht, keyPair }: DhtAccess, key: string): Promise<Note | undefined> {
  // `Listener` reports a DHT that does not answer.
  const stored = await dht.mutableGet(keyPair(subkey(key, "note")).publicKey).catch(() => null);
  return stored?.value ? openNote(key, stored.value) : undefined;
}

async function punch(
  deps: CallerDeps,
  key: string,
  note: Note,
  deadline: AbortSignal,
): Promise<Outcome> {
  const { dht, keyPair, listener } = deps;
  await listener.checkAddress();
  let failure: CallFailure = note.isSymmetric && listener.isSymmetric ? "symmetric" : "punchFailed";
  const stream = dht.connect(note.listeningKey, {
    keyPair: keyPair(subkey(key, "caller")),
    localConnection: false,
    holepunch: (_theirNat, _ownNat, theirs, own) => {
      if (theirs.some(({ host }) => own?.some((each) => each.host === host)))
        failure = "sameAddress";
      return true;
    },
  });
  const settled = new Promise<Outcome>((resolve) => {
    stream.on("open", () => resolve(stream));
    stream.on("error", ({ code }: NodeJS.ErrnoException) =>
      resolve(absentCodes.includes(code) ? "absent" : failure),
    );
  });
  while (!deadline.aborted) {
    const outcome = await Promise.race([settled, sleep(dhtLimits.rereadMs)]);
    if (outcome !== undefined) return outcome;
    const latest = await Promise.race([settled.then(() => undefined), read(deps, key)]);
    if (latest === undefined || latest.listeningKey.equals(note.listeningKey)) continue;
    stream.destroy();
    return punch(deps, key, latest, deadline);
  }
  stream.destroy();
  return failure;
}

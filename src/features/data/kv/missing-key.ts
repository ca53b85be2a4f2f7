/** The error for a key that one type does not have. */
import { CoterieError } from "../../../core/errors.ts";
import { getCounter } from "../../../crdt/counter.ts";
import { listLogs } from "../../../crdt/log.ts";
import { getRecord } from "../../../crdt/record.ts";
import { getRegister } from "../../../crdt/register.ts";
import { listElements } from "../../../crdt/set.ts";
import { namesakeHint, readableTypes } from "./type-words.ts";

type Place = Parameters<typeof getRegister>;

const holds: Readonly<Record<(typeof readableTypes)[number], (...place: Place) => boolean>> = {
  register: (...place) => getRegister(...place) !== undefined,
  record: (state, namespace, key) => getRecord(state, namespace, key) !== undefined,
  counter: (state, namespace, key) => getCounter(state, namespace, key) !== undefined,
  log: (state, namespace, key) =>
    listLogs(state, namespace, { prefix: key, limit: 1 }).items[0] === key,
  set: (...place) => listElements(...place, { prefix: "", limit: 1 }).items.length > 0,
};

/** Its hint names another type that has the key. The library recognizes that hint. */
export function missingKey(noun: string, ...place: Place): CoterieError {
  const other = readableTypes.find((type) => holds[type](...place));
  const options = other === undefined ? {} : { hint: namesakeHint(other) };
  return new CoterieError("NOT_FOUND", `there is no such ${noun}`, options);
}

/** Finds the operations that prove replication: those that saw what another client wrote, and that the own writes cannot explain. */
import { isAnswer, type Operation } from "./history.ts";

/** `writer` is undefined for a counter, whose value does not say who added to it. */
export type Exchange = { readonly reader: string; readonly writer: string | undefined };

type ClientOf = (operation: Operation) => string;

const textOf = (value: unknown): string => JSON.stringify(value ?? null);
const isChange = ({ name, outcome }: Operation): boolean => name !== "read" && outcome !== "fail";
const setsRegister = ({ name }: Operation): boolean => name === "write" || name === "cas";

export function* exchangesIn(
  operations: readonly Operation[],
  clientOf: ClientOf,
): Generator<Exchange> {
  for (const ofKey of Map.groupBy(operations, ({ key }) => key).values()) {
    if (ofKey.some(setsRegister)) yield* ofRegister(ofKey, clientOf);
    else if (ofKey.some(({ output }) => Array.isArray(output))) yield* ofList(ofKey, clientOf);
    else yield* ofCounter(ofKey, clientOf);
  }
}

const written = ({ name, input }: Operation): string =>
  textOf(name === "cas" ? (input as unknown[])[1] : input);
const seenBy = ({ name, input, output }: Operation): string =>
  textOf(name === "cas" ? (input as unknown[])[0] : output);

/** Returns the clients of registers whose acknowledged writes were all overwritten before anybody saw one. */
export function unseenWriters(operations: readonly Operation[], clientOf: ClientOf): string[] {
  const succeeded = operations.filter(({ outcome }) => outcome === "ok");
  const observations = succeeded.filter(({ name }) => name === "read" || name === "cas");
  if (!succeeded.some(setsRegister)) return [];
  const seen = new Set(observations.map((each) => `${seenBy(each)} ${each.key}`));
  return [...Map.groupBy(succeeded.filter(setsRegister), clientOf)]
    .filter(([, writes]) => !writes.some((each) => seen.has(`${written(each)} ${each.key}`)))
    .map(([client]) => client);
}

function* ofRegister(operations: readonly Operation[], clientOf: ClientOf): Generator<Exchange> {
  const writes = Map.groupBy(operations.filter(isChange), written);
  /** What each client's own writes can have left: the last that succeeded, and those with an unknown outcome. */
  const own = new Map<string, { last?: string; readonly unknown: Set<string> }>();
  for (const operation of operations) {
    const { name, outcome } = operation;
    const reader = clientOf(operation);
    const mine = own.getOrInsert(reader, { unknown: new Set() });
    if (outcome === "ok" && name !== "write") {
      const seen = seenBy(operation);
      const other = writes.get(seen)?.findLast((write) => clientOf(write) !== reader);
      if (other && seen !== mine.last && !mine.unknown.has(seen))
        yield { reader, writer: clientOf(other) };
    }
    if (!isChange(operation)) continue;
    if (outcome === "ok") mine.last = written(operation);
    else mine.unknown.add(written(operation));
  }
}

function* ofList(operations: readonly Operation[], clientOf: ClientOf): Generator<Exchange> {
  const additions = operations.filter((each) => isChange(each) && each.name !== "remove");
  const byItem = Map.groupBy(additions, ({ input }) => textOf(input));
  for (const read of operations.filter(isAnswer)) {
    const reader = clientOf(read);
    for (const item of read.output as unknown[]) {
      const writers =
        byItem
          .get(textOf(item))
          ?.filter((add) => add.startedAt < read.endedAt)
          .map(clientOf) ?? [];
      if (writers.length > 0 && !writers.includes(reader)) yield { reader, writer: writers[0] };
    }
  }
}

function* ofCounter(operations: readonly Operation[], clientOf: ClientOf): Generator<Exchange> {
  for (const [reader, own] of Map.groupBy(operations, clientOf)) {
    let [least, greatest] = [0, 0];
    for (const operation of own) {
      const { input, output, outcome } = operation;
      if (isAnswer(operation) && (Number(output) < least || Number(output) > greatest))
        yield { reader, writer: undefined };
      if (!isChange(operation)) continue;
      if (outcome === "ok" || Number(input) < 0) least += Number(input);
      if (outcome === "ok" || Number(input) > 0) greatest += Number(input);
    }
  }
}

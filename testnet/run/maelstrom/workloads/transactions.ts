/** The workloads `txn-rw-register` and `txn-list-append`: random transactions that write each value only once per key. */
import {
  isTransaction,
  type MicroOperation,
  transactionShape,
  type WriteName,
} from "../../../judge/checkers/transactions/accesses.ts";
import { FinalSweep } from "./final-sweep.ts";
import { type Action, MalformedReply, type ScriptOptions, type Scripts } from "./workload.ts";

export const registerScripts: Scripts = scriptsOf("w");
export const listAppendScripts: Scripts = scriptsOf("append");

function scriptsOf(write: WriteName): Scripts {
  return (options) => {
    const { random, maxTxnLength = 4 } = options;
    const steps = microOperations(write, options);
    const sweep = new FinalSweep(maxTxnLength);
    const next = (): Action => {
      const length = 1 + Math.floor(random.float() * maxTxnLength);
      const txn = Array.from({ length }, () => steps.next().value);
      return actionOf(txn, write, () => {
        for (const [f, key] of txn) if (f === write) sweep.add(key);
      });
    };
    return (seat) => {
      const node = seat === undefined ? 0 : seat.index % seat.nodes;
      const read = (keys: readonly unknown[]): Action => {
        const txn = keys.map((key): MicroOperation => ["r", key, null]);
        return actionOf(txn, write, () => sweep.markRead(node, keys));
      };
      return { next, finalReads: () => sweep.batches(node).map(read) };
    };
  };
}

/** Each of the active keys has a slot. A key that has had all its writes leaves its slot to a new one. */
export function* microOperations(
  write: WriteName,
  { random, keyCount = 10, maxWritesPerKey = 16 }: ScriptOptions,
): Generator<MicroOperation, never> {
  const slots = new Map<number, { readonly key: number; readonly writes: number }>();
  let unusedKey = keyCount;
  for (;;) {
    const slot = exponentialSlot(random.float(), keyCount);
    const { key, writes } = slots.get(slot) ?? { key: slot, writes: 0 };
    if (random.float() < 0.5) {
      yield ["r", key, null];
    } else if (writes < maxWritesPerKey) {
      slots.set(slot, { key, writes: writes + 1 });
      yield [write, key, writes + 1];
    } else {
      slots.set(slot, { key: unusedKey++, writes: 0 });
    }
  }
}

/** Each slot is twice as likely as the one before it, so that transactions often conflict. */
function exponentialSlot(uniform: number, count: number): number {
  const fromLast = Math.floor(-Math.log2(1 - uniform));
  return count - 1 - (fromLast % count);
}

function actionOf(txn: readonly MicroOperation[], write: WriteName, onSuccess: () => void): Action {
  return {
    f: "txn",
    value: txn,
    async perform(ask) {
      const reply = await ask({ type: "txn", txn });
      const result = reply.txn === null ? [] : reply.txn;
      if (!isTransaction(result, write))
        throw new MalformedReply(`"txn" must be ${transactionShape(write)}`);
      onSuccess();
      return result;
    },
  };
}

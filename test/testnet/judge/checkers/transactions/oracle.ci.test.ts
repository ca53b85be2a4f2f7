import { expect, test } from "vitest";
import { problemsIn, transactionWriteOf } from "../../../../../testnet/judge/checkers/check.ts";
import { parseHistory } from "../../../../../testnet/judge/checkers/history.ts";
import {
  disturb,
  historyText,
  isolations,
  type Run,
  simulate,
} from "../../../../../harness/transaction-database.ts";
import { isPossible } from "./oracle.ts";

const seeds = 500;
const models = [
  "read-committed",
  "snapshot-isolation",
  "serializable",
  "strict-serializable",
] as const;

/** The order of a register's values is known if no write is blind, and no outcome is unknown. */
function revealsOrder({ request, outcome }: Run): boolean {
  const isReadFirst = (key: number): boolean =>
    request.find(([, other]) => other === key)![0] === "r";
  return outcome !== "info" && request.every(([, key]) => isReadFirst(key));
}

test.each(["txn-rw-register", "txn-list-append"] as const)(
  "%s agrees with a brute-force search as far as reads reveal the order of writes",
  (name) => {
    const write = transactionWriteOf(name)!;
    const agreed: string[] = [];
    for (let seed = 0; seed < seeds; seed++) {
      const isolation = isolations[seed % isolations.length]!;
      const readsAll = seed % 4 > 0;
      const runs = simulate({
        seed,
        write,
        isolation,
        count: 4,
        clients: 3,
        keys: 2,
        readsAll,
        readsFirst: readsAll && write === "w",
      });
      const operations = parseHistory(historyText(runs));
      for (const model of models) {
        const [problem] = problemsIn(operations, name, { consistencyModels: [model] });
        // Elle leaves it to stronger models to compare the steps within a transaction.
        const isComplete =
          model !== "read-committed" && (write === "w" ? runs.every(revealsOrder) : readsAll);
        const isValid = isPossible(runs, model);
        if (!isValid && !isComplete && problem === undefined) continue;
        expect(problem === undefined, `seed ${seed}, ${model}: ${problem}`).toBe(isValid);
        agreed.push(`${model} ${isValid}`);
      }
    }
    const counts = [...Map.groupBy(agreed, String).values()].map(({ length }) => length);
    expect(counts).toHaveLength(2 * models.length);
    expect(Math.min(...counts)).toBeGreaterThan(20);
  },
);

test.each(["txn-rw-register", "txn-list-append"] as const)(
  "%s blames no possible history with blind writes and unknown outcomes, and misses few others",
  (name) => {
    const write = transactionWriteOf(name)!;
    const caught: boolean[] = [];
    for (let seed = 0; seed < seeds; seed++) {
      const isolation = seed % 2 === 0 ? "serial" : isolations[seed % isolations.length]!;
      const runs = simulate({ seed, write, isolation, count: 5, clients: 1 + (seed % 3), keys: 2 });
      disturb(runs, seed);
      const operations = parseHistory(historyText(runs));
      for (const model of models) {
        const [problem] = problemsIn(operations, name, { consistencyModels: [model] });
        if (isPossible(runs, model)) expect(problem, `seed ${seed}, ${model}`).toBeUndefined();
        else if (model === "strict-serializable") caught.push(problem !== undefined);
      }
    }
    expect(caught.filter(Boolean).length).toBeGreaterThan(0.98 * caught.length);
  },
);

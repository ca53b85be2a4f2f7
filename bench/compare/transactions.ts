/**
 * Times the checkers of transactions on generated histories: `npm run bench -- transactions`. With a FOLDER, it compares them with the
 * published verdicts on five histories from github.com/jepsen-io/elle (histories) and github.com/ligurio/elle-cli (histories/elle).
 * The exit code is 1 if a verdict differs, or takes 10 seconds.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { historyText, simulate } from "../../harness/transaction-database.ts";
import {
  checkHistory,
  type ModelName,
  transactionWriteOf,
} from "../../testnet/judge/checkers/check.ts";
import type { ConsistencyModel } from "../../testnet/judge/checkers/transactions/consistency-models.ts";

const checkMsMax = 10_000;

const published = [
  // The published verdict is "valid", but this history reads a 3 that nobody wrote.
  ["rw-register.edn", "txn-rw-register", "strict-serializable", "invalid"],
  ["paper-example.edn", "txn-list-append", "strict-serializable", "invalid"],
  ["list-append-gh-30.edn", "txn-list-append", "serializable", "invalid"],
  ["si-without-g-single.edn", "txn-list-append", "snapshot-isolation", "valid"],
  ["si-without-g-single.edn", "txn-list-append", "serializable", "invalid"],
  ["huge-scc.edn", "txn-list-append", "serializable", "valid"],
  ["huge-scc.edn", "txn-list-append", "strict-serializable", "invalid"],
] as const;

const generated = [
  ["serial", "strict-serializable", "valid"],
  ["snapshot", "snapshot-isolation", "valid"],
  ["snapshot", "strict-serializable", "invalid"],
  ["none", "read-committed", "invalid"],
] as const;

function measure(
  name: string,
  history: string,
  model: ModelName,
  consistency: ConsistencyModel,
  expected: string,
): void {
  const startedAt = performance.now();
  const { operations, problems, inconclusive } = checkHistory(history, model, {
    consistencyModels: [consistency],
  });
  const ms = performance.now() - startedAt;
  const found = problems.length > 0 ? "invalid" : (inconclusive ?? "valid");
  const verdict = found === expected ? found : `${found}, but expected ${expected}`;
  process.stdout.write(
    `${name}, ${model}, ${consistency}: ${verdict}; ${operations} transactions in ${ms.toFixed(0)} ms\n`,
  );
  if (found !== expected || ms >= checkMsMax) process.exitCode = 1;
}

const [folder] = process.argv.slice(2);
if (folder === undefined) {
  for (const model of ["txn-rw-register", "txn-list-append"] as const) {
    const size = {
      seed: 1,
      write: transactionWriteOf(model)!,
      count: 20_000,
      clients: 10,
      keys: 10,
    };
    for (const [isolation, consistency, expected] of generated) {
      const history = historyText(simulate({ ...size, isolation }));
      measure(`isolation ${isolation}`, history, model, consistency, expected);
    }
  }
} else {
  for (const [file, model, consistency, expected] of published)
    measure(file, readFileSync(join(folder, file), "utf8"), model, consistency, expected);
}

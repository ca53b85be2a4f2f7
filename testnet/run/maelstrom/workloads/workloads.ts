/** The workloads of Maelstrom (https://github.com/jepsen-io/maelstrom, doc/workloads.md), and the models that check them. */
import { CoterieError } from "../../../../src/core/errors.ts";
import type { ModelName } from "../../../judge/checkers/check.ts";
import { counterScripts, echoScripts, idScripts, setScripts } from "./basic.ts";
import { kafkaScripts } from "./kafka.ts";
import { keyValueScripts } from "./key-value.ts";
import { listAppendScripts, registerScripts } from "./transactions.ts";
import type { Scripts } from "./workload.ts";

type Workload = {
  readonly model: ModelName;
  /** What the model must hold for: the history at any time, only its last reads, or the history once it has ended. */
  readonly checks: "always" | "last reads" | "at the end";
  readonly scripts: Scripts;
};

export const workloads = {
  echo: { model: "echo", checks: "always", scripts: echoScripts },
  "unique-ids": { model: "unique-ids", checks: "always", scripts: idScripts },
  broadcast: {
    model: "set",
    checks: "last reads",
    scripts: setScripts({ type: "broadcast", one: "message", all: "messages" }),
  },
  "g-set": {
    model: "set",
    checks: "last reads",
    scripts: setScripts({ type: "add", one: "element", all: "value" }),
  },
  "g-counter": { model: "counter", checks: "last reads", scripts: counterScripts([0, 4]) },
  // Maelstrom's small amounts repeat and include 0. Large ones make it unlikely that two lost ones cancel out.
  "pn-counter": {
    model: "counter",
    checks: "last reads",
    scripts: counterScripts([-5, 4], [-1_000, 1_000]),
  },
  "lin-kv": { model: "register", checks: "always", scripts: keyValueScripts },
  kafka: { model: "kafka", checks: "at the end", scripts: kafkaScripts },
  "txn-rw-register": { model: "txn-rw-register", checks: "at the end", scripts: registerScripts },
  "txn-list-append": { model: "txn-list-append", checks: "at the end", scripts: listAppendScripts },
} as const satisfies Record<string, Workload>;

export type WorkloadName = keyof typeof workloads;
export const workloadNames = Object.keys(workloads) as WorkloadName[];

/** Throws `USAGE`. */
export function parseWorkload(text: string): WorkloadName {
  const name = workloadNames.find((each) => each === text);
  if (name !== undefined) return name;
  const choices = workloadNames.join(", ");
  throw new CoterieError(
    "USAGE",
    `"${text}" is not a workload of Maelstrom: choose from ${choices}`,
  );
}

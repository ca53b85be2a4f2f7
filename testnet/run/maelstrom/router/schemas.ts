/** Collects the messages that Maelstrom's schemas would refuse (doc/protocol.md and doc/workloads.md there). */
import type { Body } from "../workloads/workload.ts";
import type { WorkloadName } from "../workloads/workloads.ts";
import { type Message, shown } from "./message.ts";

/** A field of the kind `integers` holds an integer, or a collection whose numbers all are. The workloads check the rest of its shape. */
type Fields = Readonly<Record<string, "any" | "integers">>;

const commonFields: Fields = { type: "any", msg_id: "integers", in_reply_to: "integers" };
/** The further fields of replies, by the type of the request. */
const resultFields: Record<WorkloadName, Readonly<Record<string, Fields>>> = {
  echo: { echo: { echo: "any" } },
  "unique-ids": { generate: { id: "any" } },
  broadcast: { read: { messages: "any" } },
  "g-set": { read: { value: "any" } },
  "g-counter": { read: { value: "integers" } },
  "pn-counter": { read: { value: "integers" } },
  "lin-kv": { read: { value: "any" } },
  kafka: {
    send: { offset: "integers" },
    poll: { msgs: "integers" },
    list_committed_offsets: { offsets: "integers" },
  },
  "txn-rw-register": { txn: { txn: "any" } },
  "txn-list-append": { txn: { txn: "any" } },
};

export class Schemas {
  readonly #workload: WorkloadName;
  /** The first example of each subject. */
  readonly #refusals = new Map<string, string>();

  constructor(workload: WorkloadName) {
    this.#workload = workload;
  }

  get refusals(): string[] {
    return [...this.#refusals.values()];
  }

  checkEnvelope(node: string, { flaw, line }: Message): void {
    if (flaw !== undefined) this.refuse("a message", flaw, node, line);
  }

  /** Maelstrom has no schema for errors, or for the reply to `init`. */
  checkReply(node: string, asked: string, { body, line }: Message): void {
    if (asked === "init" || body["type"] !== `${asked}_ok`) return;
    const fields = { ...commonFields, ...resultFields[this.#workload][asked] };
    const flaw = flawOf(body, line, fields);
    if (flaw !== undefined) this.refuse(`a reply to ${asked}`, flaw, node, line);
  }

  refuse(subject: string, flaw: string, node: string, text: string): void {
    if (this.#refusals.has(subject)) return;
    const refusal = `Maelstrom would refuse ${subject}: ${shown(flaw)}\n  ${node} sent ${shown(text)}`;
    this.#refusals.set(subject, refusal);
  }
}

function flawOf(body: Body, line: string, fields: Fields): string | undefined {
  const extra = Object.keys(body).filter((name) => !Object.hasOwn(fields, name));
  if (extra.length > 0) return `it must not have "${extra.join('" or "')}"`;
  if (typeof body["msg_id"] === "string" || body["msg_id"] === null)
    return '"msg_id" must be an integer, or be omitted';
  const float = fieldsWithFloats(line).find((name) => fields[name] === "integers");
  return float && `"${float}" takes integers, without a decimal point or an exponent`;
}

/** Only the text of a message tells `1.0` from `1`. */
function fieldsWithFloats(line: string): string[] {
  if (!/\d[.eE]/.test(line)) return [];
  const hasFloat = JSON.parse(line, (key, value: unknown, context?: { source?: string }) => {
    if (key === "" || key === "body") return value;
    if (typeof value === "number") return /[.eE]/.test(context?.source ?? "");
    return typeof value === "object" && Object.values(value ?? {}).includes(true);
  }) as { body: Body };
  return Object.keys(hasFloat.body).filter((name) => hasFloat.body[name] === true);
}

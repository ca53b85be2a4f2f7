/** Asks one node what it holds under a key of the default namespace, and how the latest write arrived. */
import { hash } from "node:crypto";
import { CoterieError } from "../../../src/core/errors.ts";
import { defaultNamespace as ns } from "../../../src/core/ids.ts";
import { nothing } from "../../judge/evidence/evidence.ts";
import { readKey } from "../../judge/evidence/keys.ts";
import type { LiveNode } from "../../lab/processes/nodes.ts";
import type { KeyReport } from "./key-history.ts";
import { answerMsMax } from "./limits.ts";

const shownCharsMax = 100;

type Question = {
  readonly key: string;
  /** Of a set, whose elements are traced one by one. */
  readonly element: string | undefined;
  /** The nodes of the testnet by peer id. */
  readonly indexOf: ReadonlyMap<string | null, number>;
};

/** If several types use the name, the value is that of the type that was written last. Rejects if the node does not answer. */
export async function readKeyReport(live: LiveNode, question: Question): Promise<KeyReport> {
  const trace = await readTrace(live, question);
  const { type } = trace;
  const signal = AbortSignal.timeout(answerMsMax);
  const words =
    type === null
      ? nothing
      : await readKey(live.client, { namespace: ns, type, key: question.key }, signal);
  // A write between the requests would pair its value with the path of the write before.
  const isCurrent = (await readTrace(live, question)).batch === trace.batch;
  const { batch, arrival } = isCurrent ? trace : noTrace;
  const content =
    words === nothing
      ? { text: null, hash: "" }
      : { text: shorten(unquote(words)), hash: hash("sha256", `${type} ${words}`) };
  return { index: live.node.index, value: { type, ...content }, batch, arrival };
}

const noTrace = { type: null, batch: null, arrival: null };

/** Each node is asked for itself. A whole trace would connect its node to all others, and so change the network that the page draws. */
async function readTrace(
  { client }: LiveNode,
  { key, element, indexOf }: Question,
): Promise<Pick<KeyReport, "batch" | "arrival"> & { readonly type: string | null }> {
  const query = { local: true, ...(element !== undefined && { element }) };
  try {
    const input = { ns, key, query, timeoutMs: answerMsMax };
    const { type, batch, members } = await client.request("GET /v1/trace/{ns}/{key}", input);
    const { via, from, receivedAt: at } = members[0]!;
    const sender = from === null ? null : (indexOf.get(from) ?? null);
    return { type, batch, arrival: via === null || at === null ? null : { via, from: sender, at } };
  } catch (error) {
    if (error instanceof CoterieError && error.code === "NOT_FOUND") return noTrace;
    throw error;
  }
}

/** The page sets a value apart by its colour, so a text needs no quotes. */
function unquote(words: string): string {
  return words.startsWith('"') && words.endsWith('"') ? (JSON.parse(words) as string) : words;
}

function shorten(text: string): string {
  return text.length <= shownCharsMax ? text : `${text.slice(0, shownCharsMax).toWellFormed()}…`;
}

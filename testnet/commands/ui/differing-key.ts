/** Finds a key for the page to open on. */
import { hash } from "node:crypto";
import { defaultNamespace as ns } from "../../../src/core/ids.ts";
import type { LiveNode } from "../../lab/processes/nodes.ts";
import { answerMsMax } from "./watch-testnet.ts";

const pageItemsMax = 1_000;
const pagesMax = 20;

type Page = {
  readonly items: readonly { readonly key: string; readonly hash: string }[];
  readonly isLast: boolean;
};

/** The first key on which the nodes that answer disagree; null if there is none in the first pages. */
export async function findDifferingKey(nodes: readonly LiveNode[]): Promise<string | null> {
  let after: string | undefined;
  for (let turn = 0; turn < pagesMax; turn++) {
    const results = await Promise.allSettled(nodes.map((live) => readPage(live, after)));
    const pages = results.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
    // Pages of large values end early, so only the length of the shortest can be compared.
    for (let at = 0; pages.every(({ items, isLast }) => isLast || at < items.length); at++) {
      const row = pages.map(({ items }) => items[at]);
      const [first] = row.flatMap((item) => item?.key ?? []).toSorted(byBytes);
      if (first === undefined) return null;
      if (row.some((item) => item?.hash !== row[0]?.hash)) return first;
      after = first;
    }
  }
  return null;
}

async function readPage({ client }: LiveNode, after: string | undefined): Promise<Page> {
  const query = { limit: pageItemsMax, ...(after !== undefined && { after }) };
  const page = await client.request("GET /v1/kv/{ns}", { ns, query, timeoutMs: answerMsMax });
  const items = page.items.map(({ key, value, valueBase64 }) => ({
    key,
    hash: hash("sha256", JSON.stringify([key, value, valueBase64])),
  }));
  return { items, isLast: typeof page.next !== "string" };
}

function byBytes(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}

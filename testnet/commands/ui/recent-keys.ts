/** Follows the writes to the default namespace on every running node, to know which keys were written last. */
import QuickLRU from "quick-lru";
import { toCoterieError } from "../../../src/core/errors.ts";
import { defaultNamespace as ns } from "../../../src/core/ids.ts";
import type { LiveNode } from "../../lab/processes/nodes.ts";

const recentKeysMax = 5;
const elementsMax = 10_000;

type Latest = { readonly stamp: string; readonly element?: string | undefined };
/** An event of `GET /v1/watch`. */
type Write = Latest & { readonly key: string; readonly set?: string };

export class RecentKeys {
  /** The latest first. */
  #recent: readonly { readonly name: string; readonly stamp: string }[] = [];
  /** The latest write to each set, by node and name. */
  readonly #elements = new QuickLRU<string, Latest>({ maxSize: elementsMax });
  /** By node. A page that is opened again continues from these. */
  readonly #cursors = new Map<number, string>();
  readonly #watched = new Set<number>();

  /** The latest first. A set counts as one key. */
  names(): string[] {
    return this.#recent.map(({ name }) => name);
  }

  /** Changes with each new write. */
  latestStamp(): string | undefined {
    return this.#recent[0]?.stamp;
  }

  /** The element of a set that was last added or removed on this node; undefined if the latest write to this name is not to a set. */
  latestElement(node: number, name: string): string | undefined {
    return this.#elements.get(`${node} ${name}`)?.element;
  }

  /** Writes are ordered by timestamp, because a heal delivers old writes late. */
  add(node: number, write: Write): void {
    const { key, set, element, stamp } = write;
    const name = set ?? key;
    const id = `${node} ${name}`;
    const before = this.#elements.get(id);
    if (before === undefined ? set !== undefined : stamp >= before.stamp)
      this.#elements.set(id, { stamp, element });
    if (this.#recent.some((each) => each.name === name && each.stamp >= stamp)) return;
    this.#recent = [{ name, stamp }, ...this.#recent.filter((each) => each.name !== name)]
      .toSorted((a, b) => Number(a.stamp < b.stamp) - Number(a.stamp > b.stamp))
      .slice(0, recentKeysMax);
  }

  /** Starts to watch those nodes that are not being watched. A watch lasts until its node stops or the signal aborts. */
  watch(nodes: readonly LiveNode[], signal: AbortSignal): void {
    for (const live of nodes)
      if (!this.#watched.has(live.node.index)) void this.#read(live, signal);
  }

  async #read({ node: { index }, client }: LiveNode, signal: AbortSignal): Promise<void> {
    this.#watched.add(index);
    try {
      const query = { cursor: this.#cursors.get(index) ?? "0" };
      for await (const write of client.stream("GET /v1/watch/{ns}", { ns, query, signal })) {
        this.#cursors.set(index, write.cursor);
        this.add(index, write);
      }
    } catch (error) {
      // The next call of `watch` tries again, and the page already names nodes that do not answer.
      if (toCoterieError(error).code === "BAD_CURSOR") this.#cursors.delete(index);
    } finally {
      this.#watched.delete(index);
    }
  }
}

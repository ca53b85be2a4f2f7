import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { withLineFeeds } from "../documents/line-breaks.ts";
import type { documentRoutes } from "../documents/routes.ts";
import type { FeatureContext } from "../feature.ts";

type RouteName = ReturnType<typeof documentRoutes>[number]["name"];

/**
 * Whole texts of documents. It calls the routes of their feature, since all edits of a node must pass through one copy of a
 * document, or they would use its Yjs clock twice.
 */
export class DocumentTexts {
  readonly #daemon: FeatureContext["daemon"];
  readonly #signal: AbortSignal;

  constructor(daemon: FeatureContext["daemon"], signal: AbortSignal) {
    this.#daemon = daemon;
    this.#signal = signal;
  }

  /** Undefined if there is no such document. */
  async read(ns: string, key: string): Promise<string | undefined> {
    try {
      return JSON.parse(await this.#call("GET /v1/doc/{ns}/{key}", { ns, key })).text;
    } catch (error) {
      if (toCoterieError(error).code === "NOT_FOUND") return undefined;
      throw error;
    }
  }

  /** Resolves with false if the document has this text already. */
  async write(ns: string, key: string, text: string): Promise<boolean> {
    const base = await this.read(ns, key);
    if (base === text) return false;
    // a merge keeps concurrent edits, but removes carriage returns, and creates no empty document
    if (text !== "" && text === withLineFeeds(text)) {
      await this.#call("POST /v1/doc/{ns}/{key}/merge", { ns, key }, { base: base ?? "", text });
    } else {
      const edits = [
        [0, base?.length ?? 0, " "],
        [0, 1, text],
      ];
      await this.#call("POST /v1/doc/{ns}/{key}/edit", { ns, key }, { edits });
    }
    return true;
  }

  async #call(name: RouteName, params: Record<string, string>, value?: object): Promise<string> {
    const { routes } = this.#daemon.features().get("documents") ?? {};
    const request = { params, query: {}, body: { value }, headers: {}, signal: this.#signal };
    const reply = await routes?.find((route) => route.name === name)?.handle(request);
    if (reply?.kind === "json") return reply.text;
    throw new CoterieError("INTERNAL", "feature documents is not running");
  }
}

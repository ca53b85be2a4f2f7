/** `coterie export` and `coterie import`: keys of all types and namespaces as JSON lines, also for another network. */
import { Semaphore } from "../../../core/semaphore.ts";
import { feature as documents } from "../documents/index.ts";
import { apiOf, type Feature } from "../../framework/feature.ts";
import { feature as logs } from "../logs/index.ts";
import { DocumentTexts } from "./document-texts.ts";
import type { ItemWriterDeps } from "./item-writer.ts";
import { exportRoutes } from "./routes.ts";

export const feature: Feature = {
  name: "export",
  needs: [documents, logs],
  start(context) {
    /** Two imports at once would both append the items that a log lacks. */
    const imports = new Semaphore(1);
    const writerDeps = (signal: AbortSignal): ItemWriterDeps => {
      const texts = new DocumentTexts(context, signal);
      return { context, compactor: apiOf(context, logs), texts, signal };
    };
    return {
      routes: exportRoutes(context, imports, writerDeps),
    };
  },
};

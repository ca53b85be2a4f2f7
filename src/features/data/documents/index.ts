/**
 * Documents: texts that several members edit at the same time. Each edit is a Yjs update in the replicated state;
 * docs/reference/formats/state.md, "Documents", has the format.
 */
import type { Feature } from "../../framework/feature.ts";
import { Documents } from "./documents.ts";
import { documentRoutes } from "./routes.ts";
import { createDocWorker } from "./worker-client.ts";

export const feature: Feature<Documents> = {
  name: "documents",
  start(context) {
    const documents = new Documents({ ...context, thread: createDocWorker() });
    return {
      api: documents,
      routes: documentRoutes(documents, context),
      problems: () => documents.problems(),
      stop: () => documents.stop(),
    };
  },
};

/** Questions: a member asks others, and gets one answer or error from each, as with Serf's queries. Nothing is stored or retried. */
import type { Feature } from "../../framework/feature.ts";
import type { Handlers } from "./handlers.ts";
import { Questions } from "./questions.ts";
import { questionRoutes } from "./routes.ts";

export const feature: Feature<Handlers> = {
  name: "questions",
  start: (context) => {
    const questions = new Questions(context);
    const routes = questionRoutes(context, questions);
    return { api: questions.handlers, routes, stop: () => questions.stop() };
  },
};

/** `history` and `undo` for all types but registers (features/data/kv), and the notices of work that was erased unseen. */
import { feature as documents } from "../documents/index.ts";
import { apiOf, type Feature } from "../../framework/feature.ts";
import { feature as notices } from "../../safety/notices/index.ts";
import { erasureRoutes } from "./routes.ts";
import { unseenNotices, unseenProblems } from "./unseen-notices.ts";

export const feature: Feature = {
  name: "erasures",
  needs: [documents, notices],
  start(context) {
    apiOf(context, notices).include(() => unseenNotices(context));
    return {
      routes: erasureRoutes(context, apiOf(context, documents)),
      problems: () => unseenProblems(context),
    };
  },
};

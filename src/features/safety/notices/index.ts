/** Tells this node's user what other members have ended here, such as a folder that no longer syncs. */
import { plural } from "../../../cli/format.ts";
import { quote } from "../../../host/platform/shell.ts";
import type { Feature } from "../../framework/feature.ts";
import { type Problem, warning } from "../../framework/problem.ts";
import { type Notice, Notices } from "./notices.ts";
import { noticeRoutes } from "./routes.ts";

const shownMax = 20;

export const feature: Feature<Notices> = {
  name: "notices",
  async start(context) {
    const notices = new Notices(context);
    await notices.start();
    return {
      api: notices,
      routes: noticeRoutes(notices),
      problems: () => problemsOf(notices.list()),
      stop: () => notices.stop(),
    };
  },
};

/** Shares come first in the list, so showing its end keeps many of them from hiding a folder. */
function problemsOf(notices: readonly Notice[]): Problem[] {
  const shown = notices
    .slice(-shownMax)
    .map(({ name, message }) =>
      warning(
        "PROTECTION_ENDED",
        message,
        `clear this notice with: coterie dismiss ${quote(name)}`,
      ),
    );
  if (notices.length <= shownMax) return shown;
  const more = `${plural(notices.length - shownMax, "more notice")} of what other members have removed`;
  return [
    ...shown,
    warning(
      "PROTECTION_ENDED",
      more,
      "list them with: coterie dismiss --dry-run; clear all with: coterie dismiss",
    ),
  ];
}

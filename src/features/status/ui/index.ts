/** A page that shows and manages the network in a browser on this machine. It is served from the first `coterie ui` on. */
import { PageServer } from "../../../pages/page-server.ts";
import type { Feature } from "../../framework/feature.ts";
import { feature as files } from "../../files/shares/index.ts";
import { feature as folders } from "../../files/folders/index.ts";
import { feature as services } from "../../programs/services/index.ts";
import { RetriedStart } from "../../framework/retried-start.ts";
import { pageRoutes } from "./page-routes.ts";
import { uiRoutes } from "./routes.ts";
import { readSavedPage, savePage } from "./saved-page.ts";

export const feature: Feature = {
  name: "ui",
  needs: [files, folders, services],
  start: async (context) => {
    const { clock, paths } = context;
    const server = new PageServer({
      ...context,
      folder: "ui",
      routes: () => pageRoutes(context),
      save: (page) => savePage(paths.page, page, clock),
    });
    // Bookmarks and open pages keep working. Without them, everything else works.
    const resuming = new RetriedStart(context, {
      failure: "the page is not served at its last address; for another one, run: coterie ui",
      level: "info",
      attempt: async () => {
        const saved = await readSavedPage(paths.page);
        if (saved !== undefined) await server.resume(saved);
      },
    });
    await resuming.run();
    return { routes: uiRoutes(server), stop: () => resuming.stop().then(() => server.stop()) };
  },
};

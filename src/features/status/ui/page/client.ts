import type { Client } from "../../../../client/client.ts";
import { createPageClient } from "../../../../pages/shared/client.ts";

/** Calls the routes in `page-routes.ts`. */
export const client: Client = createPageClient();

import type { Client, Named } from "../../../../api/client/client.ts";
import type { Client as FullClient } from "../../../../client/client.ts";
import { createPageClient } from "../../../../pages/shared/client.ts";
import type { ReadingRoute } from "../page-routes.ts";

export type Routes = FullClient extends Client<infer All> ? All : never;

/** For writes that no dialog decides on: previews, switches, and typing in a document. A dialog writes through its action (actions.ts). */
export const directClient: Client<Routes> = createPageClient();

/** Calls the routes in `page-routes.ts` that only read. */
export const client = directClient as Client<Named<Routes, ReadingRoute>>;

import { createPageClient } from "../../../../src/pages/shared/client.ts";
import type { TestnetRoutes } from "../routes.ts";

export const client = createPageClient<TestnetRoutes>();

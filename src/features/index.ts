/** The built-in features of the daemon. routes.ts has their types, and commands.ts their commands. */
import type { Feature } from "./feature.ts";

/** Loads their code, which only a daemon needs. */
export async function loadFeatures(): Promise<readonly Feature[]> {
  const modules = await Promise.all([
    import("./admin/index.ts"),
    import("./backup/index.ts"),
    import("./council/index.ts"),
    import("./counters/index.ts"),
    import("./documents/index.ts"),
    import("./events/index.ts"),
    import("./files/index.ts"),
    import("./hooks/index.ts"),
    import("./jobs/index.ts"),
    import("./kv/index.ts"),
    import("./logs/index.ts"),
    import("./members/index.ts"),
    import("./metrics/index.ts"),
    import("./records/index.ts"),
    import("./schedules/index.ts"),
    import("./services/index.ts"),
    import("./sets/index.ts"),
    import("./trace/index.ts"),
    import("./ui/index.ts"),
    import("./web-apps/index.ts"),
  ]);
  return modules.map(({ feature }) => feature);
}

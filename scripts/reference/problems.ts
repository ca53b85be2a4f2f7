import { causesOf, problemRegistry } from "../../src/features/framework/problem-registry.ts";
import { code, table } from "./markdown.ts";

export function problemsPage(): string {
  const rows = Object.entries(problemRegistry)
    .toSorted(([a], [b]) => a.localeCompare(b, "en"))
    .map(([name, { severity, meaning, fix }]) => [
      code(name),
      severity === "either" ? "warning or error" : severity,
      meaning,
      fix,
      causesOf(name)
        .map((cause) => code(cause))
        .join(", "),
    ]);
  return [
    "# Problems",
    "[`coterie status`](../guides/status.md) reports each of these problems until its cause is gone. An error makes the node " +
      "unhealthy and fails `status --check`; a warning does not. The codes are stable, and appear in `verdict.problems` of " +
      "`status --json` and in the [metrics](metrics.md).",
    "While an error in the last column stands, `status`, `doctor`, the web UI and hooks leave the problem out, unless it is known " +
      "to have another cause. The metrics and `status --json` still list it, the latter with the error's code in `causedBy`.",
    table(["Code", "Severity", "Meaning", "Fix", "Follows from"], rows),
    "Plugins can report problems with codes of their own. If the daemon does not answer, `status --check --json` reports the " +
      "request's error as a problem, such as `NOT_RUNNING`.",
  ].join("\n\n");
}

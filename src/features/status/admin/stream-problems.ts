import { apiLimits } from "../../../api/limits.ts";
import type { DaemonControl } from "../../framework/feature.ts";
import { type Problem, warning } from "../../framework/problem.ts";

export function streamProblems(daemon: Pick<DaemonControl, "openStreams">): Problem[] {
  const streams = daemon.openStreams?.() ?? 0;
  if (streams < apiLimits.streamsMax) return [];
  const message = `${streams} streams of the API are open, so new watchers and followers are refused`;
  return [warning("STREAMS_AT_LIMIT", message, "end those that you do not need")];
}

/** Tells the user that the daemon is not the program that is installed. */
import { closeSync, existsSync, openSync, readFileSync, readSync } from "node:fs";
import { stillRuns } from "../../../core/versions.ts";
import { unlessFailing } from "../../../host/files.ts";
import { buildIdBytes, keptBuild } from "../../../host/process/late-files.ts";
import { version } from "../../../host/system.ts";
import { type Problem, published, warning } from "../../framework/problem.ts";

/** Compares this process with the files that it was started from. A node inside another program cannot restart itself. */
export function versionProblems(canRestart: boolean): Problem[] {
  const build = keptBuild();
  if (build === undefined) return [];
  const installed = versionIn(new URL("../package.json", build.url));
  const found = (what: string, command: string): Problem[] => [
    published(
      warning(
        "RESTART_NEEDED",
        `${what}, ${stillRuns(version)}`,
        canRestart ? `run: ${command}` : "restart the program that runs this node",
      ),
    ),
  ];
  const startAnew = "coterie down; then: coterie up --detach";
  if (installed === undefined) return found("Coterie was moved or removed", startAnew);
  const hasNode = existsSync(process.execPath);
  const restart = hasNode ? "coterie restart" : startAnew;
  if (installed !== version) return found(`version ${installed} is installed`, restart);
  if (unlessFailing(() => buildIdIn(build.url)) !== build.buildId)
    return found("another build is installed", restart);
  return hasNode ? [] : found("Node was moved or removed", restart);
}

function versionIn(manifest: URL): string | undefined {
  try {
    return (JSON.parse(readFileSync(manifest, "utf8")) as { version?: string }).version;
  } catch {
    return undefined; // The file is gone, or an installer is still writing it.
  }
}

function buildIdIn(archive: URL): string {
  const file = openSync(archive, "r");
  try {
    const bytes = Buffer.alloc(buildIdBytes);
    return bytes.toString("latin1", 0, readSync(file, bytes));
  } finally {
    closeSync(file);
  }
}

import { join, resolve } from "node:path";
import { buildRelease } from "../releases/build.ts";

/** The launchers for a list such as `current,6784030`. A build is `current`, a commit, or the path of a built checkout. */
export function launchersOf(builds: string): string[] {
  return builds.split(",").map((build) => join(checkoutOf(build), "bin/coterie.js"));
}

export function checkoutOf(build: string): string {
  if (build === "current") return join(import.meta.dirname, "../..");
  return build.includes("/") ? resolve(build) : buildRelease(build);
}

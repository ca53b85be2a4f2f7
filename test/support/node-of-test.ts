import { join } from "node:path";
import { onTestFinished } from "vitest";
import { RealNode } from "../../sim/rot/real-node.ts";
import { temporaryFolder } from "./temporary-folder.ts";

/** A running node in this process, where a test can make its reads fail. `at` gives paths beside its data directory. */
export async function nodeOfTest() {
  const folder = temporaryFolder();
  const node = new RealNode(join(folder, "node"));
  onTestFinished(() => node.stop());
  await node.start();
  return { node, at: (...names: string[]): string => join(folder, ...names) };
}

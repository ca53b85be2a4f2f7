/** How long the detectors of a large group take to notice that all packets between its halves are dropped. Each node has its own core. */
import { Prng } from "../../../../sim/engine/prng.ts";
import { costs } from "./costs.ts";
import { Lives } from "./detectors.ts";
import { join } from "./join.ts";
import { linkProfiles, Links } from "./links.ts";
import { Members } from "./members.ts";
import { Processors } from "./processors.ts";
import { World } from "./world.ts";

/** `seconds` is infinite if some node has not noticed within two minutes. */
export type SplitResult = { readonly seconds: number; readonly falseFailures: number };

/** By then, nodes no longer allow for the start of others. */
const restMs = 35_000;
const waitMsMax = 120_000;
const aftermathMs = 5_000;

export function runSplit(nodes: number, seed: number): SplitResult {
  const prng = new Prng(seed).fork(`split ${nodes}`);
  const links = new Links(linkProfiles.lan, seed);
  const world = new World({ nodes, prng, links, processors: new Processors(nodes, undefined) });
  const members = new Members(nodes, seed);
  const all = Array.from({ length: nodes }, (_, node) => node);
  const half = new Set(prng.some(all, nodes >> 1));
  const noticed = new Set<number>();
  let falseFailures = 0;
  const lives = new Lives({
    world,
    members,
    costs,
    known: (node) => all.toSpliced(node, 1),
    changed: ({ by, of, standing }) => {
      if (standing !== "failed") noticed.delete(by * nodes + of);
      else if (world.isCut(by, of)) noticed.add(by * nodes + of);
      else falseFailures++;
    },
  });
  join(world, members, prng);
  world.agenda.run(aftermathMs);
  lives.start();
  world.agenda.run(restMs);
  world.isCut = (from, to) => half.has(from) !== half.has(to);
  const cutMs = world.nowMs;
  const isNoticed = (): boolean => noticed.size === 2 * half.size * (nodes - half.size);
  while (!isNoticed() && world.nowMs < cutMs + waitMsMax) world.agenda.run(100);
  const seconds = isNoticed() ? (world.nowMs - cutMs) / 1_000 : Infinity;
  world.agenda.run(aftermathMs);
  return { seconds, falseFailures };
}

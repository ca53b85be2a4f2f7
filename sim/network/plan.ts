/** Draws a roaming plan (harness/roaming/plan.ts), with what would take too long on real daemons: late joiners, and larger groups. */
import { type Expectation, expectationOf, ticketKnowledge } from "../../harness/roaming/oracle.ts";
import {
  type Choose,
  randomSteps,
  randomWorld,
  usualWeights,
  withOffice,
} from "../../harness/roaming/plan.ts";
import { afterStep, type Step } from "../../harness/roaming/steps.ts";
import type { World } from "../../harness/roaming/world.ts";
import type { Prng } from "../engine/prng.ts";

export type NetworkPlan = {
  /** Only the first member runs. The others join with its ticket when they first start. */
  readonly world: World;
  readonly steps: readonly Step[];
};

const stepCount = 8;
/** More than a full mesh, so that neighbours are chosen and links close. */
const largeSize = 14;
/** Members that are on at different times. */
const shiftWeights = { ...usualWeights, kill: 16, start: 12, sleep: 4, wake: 8 };

export function drawNetworkPlan(prng: Prng, hasPublicDht = false): NetworkPlan {
  const choose: Choose = (choices) => prng.pick(choices);
  const plain = randomWorld(prng.chance(0.02) ? largeSize : prng.pick([2, 3, 3, 4, 5]), choose);
  const formed = prng.chance(0.4) ? withOffice(plain, choose) : plain;
  const first = formed.members
    .slice(1)
    .reduce((world, _, index) => afterStep(world, { kind: "kill", member: index + 1 }), formed);
  const worksInShifts = formed.members.length < largeSize && prng.chance(0.5);
  const joins = joinSteps(first, () => worksInShifts && prng.chance(0.6));
  let world = first;
  let expected: Expectation = expectationOf(world, ticketKnowledge(world));
  for (const step of joins) {
    world = afterStep(world, step);
    expected = expectationOf(world, expected);
  }
  const weights = worksInShifts ? shiftWeights : usualWeights;
  const steps = randomSteps(world, expected, { count: stepCount, choose, weights });
  return { world: { ...first, hasPublicDht }, steps: [...joins, ...steps] };
}

function joinSteps({ members }: World, leavesAgain: () => boolean): Step[] {
  return [...members.keys()].slice(1).flatMap((member): Step[] => {
    const join: Step = { kind: "start", member };
    return leavesAgain() ? [join, { kind: "kill", member }] : [join];
  });
}

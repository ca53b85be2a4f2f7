/** The smallest plan found that still breaks something: faults are left out first, then nodes, then operations. */
import { minimize } from "../testnet/lab/faults/minimize.ts";
import type { Fault, Operation, Plan } from "./plan.ts";

type Breaks = (plan: Plan) => Promise<boolean>;

/** Runs of the simulator. */
const triesUsual = 150;

export async function shrink(plan: Plan, breaks: Breaks, triesMax = triesUsual): Promise<Plan> {
  let tries = 0;
  const stillBreaks: Breaks = async (smaller) => tries++ < triesMax && breaks(smaller);
  let best = plan;
  const faults = await minimize(best.faults, (fewer) => stillBreaks({ ...best, faults: fewer }));
  best = { ...best, faults };
  while (best.nodes > 2) {
    const smaller = withoutLastNode(best);
    if (!(await stillBreaks(smaller))) break;
    best = smaller;
  }
  const operations = await minimize(best.operations, (fewer) =>
    stillBreaks({ ...best, operations: fewer }),
  );
  return { ...best, operations };
}

function withoutLastNode(plan: Plan): Plan {
  const nodes = plan.nodes - 1;
  const remains = (node: number): boolean => node < nodes;
  const faults = plan.faults.flatMap((fault): Fault[] => {
    if ("pairs" in fault) {
      const pairs = fault.pairs.filter(([from, to]) => remains(from) && remains(to));
      return pairs.length === 0 ? [] : [{ ...fault, pairs }];
    }
    return remains("node" in fault ? fault.node : fault.target) ? [fault] : [];
  });
  const operations = plan.operations.filter(({ node }: Operation) => remains(node));
  const newer = plan.newer.filter(remains);
  return { ...plan, nodes, faults, operations, newer };
}

/** What untrusted members still hold from members on 0.8.0, and the rules that name them in vain. Design: docs/internals/untrusted-members.md. */
import type { Feature } from "../../framework/feature.ts";
import { Handovers } from "./handovers.ts";
import { remainsProblems, untrustedProblems } from "./problems.ts";
import { leftoverRoutes } from "./routes.ts";
import { leftRemains } from "./trusted-remains.ts";

export const feature: Feature = {
  name: "untrusted",
  async start(context) {
    const remains = await leftRemains(context.paths, context.network.id);
    const handovers = new Handovers(context);
    return {
      routes: leftoverRoutes(context, handovers),
      problems: () => [
        ...untrustedProblems(context, handovers),
        ...remainsProblems(context, remains),
      ],
      stop: () => handovers.stop(),
    };
  },
};

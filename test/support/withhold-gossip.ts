/** As a plugin, drops its daemon's gossip about values that contain `withheld`, as if that were still on its way. */
import type { Feature } from "../../src/features/feature.ts";

export const feature: Feature = {
  name: "withhold-gossip",
  start: ({ net: { pubsub } }) => {
    const publish = pubsub.publish.bind(pubsub);
    pubsub.publish = async (topic, data, reach) =>
      Buffer.from(data).includes("withheld") ? 1 : publish(topic, data, reach);
    return {};
  },
};

/** A plugin that claims to hold the shares whose roots are in the file `claims` of the data directory, and never takes it back. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { registerEntry } from "../../src/crdt/register.ts";
import { asBuiltIn } from "../support/built-in-feature.ts";

export const feature = asBuiltIn({
  name: "claims",
  start: async ({ identity, node, paths }) => {
    const roots = readFileSync(join(paths.root, "claims"), "utf8").split("\n");
    const value = { kind: "json", bytes: Buffer.from('{"v":1}') } as const;
    const claims = roots.map((root) => registerEntry(`held/${root}/${identity.peer}`, value));
    await node.write("shares", claims);
    // the node's own code would correct the claims
    const write = node.write.bind(node);
    node.write = async (namespace, ...rest) =>
      namespace === "shares" ? 0n : write(namespace, ...rest);
    return {};
  },
});

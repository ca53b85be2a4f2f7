import type { Scopes } from "../../src/private-namespaces/scopes.ts";

/** Makes a node skip its own checks: it takes everybody for a writer, itself included, and its copy for complete. */
export function makeCareless({ policies }: Scopes): void {
  const get = policies.get.bind(policies);
  policies.get = (id) => {
    const policy = get(id);
    return policy && Object.assign(policy, { accessOf: () => "write", isRecovered: () => true });
  };
}

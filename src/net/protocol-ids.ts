/** The ids of the protocols that every member speaks. */

export const syncProtocol = "/coterie/sync/1.0.0";
export const pullProtocol = "/coterie/pull/1.0.0";
export const scopeProtocol = "/coterie/scope/1.0.0";
export const probeProtocol = "/coterie/probe/1.0.0";
export const partProtocol = "/coterie/part/1.0.0";

/**
 * The version of the sync protocol among the protocols that a peer speaks. This node's own if the peer speaks it too;
 * undefined if it speaks none.
 */
export function syncVersionOf(protocols: readonly string[]): string | undefined {
  const versions = protocols.flatMap(
    (id) => /^\/coterie\/sync\/([\w.-]{1,16})$/.exec(id)?.[1] ?? [],
  );
  return versions.find((version) => syncProtocol.endsWith(`/${version}`)) ?? versions[0];
}

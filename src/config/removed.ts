/** What to use in place of the settings that no longer exist. `migrations/settings.ts` rewrites the file; variables and flags are refused. */
export const removedSettings: ReadonlyMap<string, string> = new Map([
  ["tags", "use labels"],
  ["network.meetingPort", "use network.rendezvousPort"],
  ["profile", "a server had network.connectionsWanted = 50 and network.connectionsMax = 500"],
  ["gossip.coalesceMs", "it had no effect"],
]);

/** The network as the page knows it: built from the daemon's updates, which replace and remove single items. */
import type { LogLine, SectionName, Sections, Update } from "../messages.ts";

const logLinesMax = 100;

export type Network = {
  readonly [Name in SectionName]: ReadonlyMap<string, Sections[Name]>;
} & { readonly log: readonly LogLine[] };

export const emptyNetwork: Network = {
  node: new Map(),
  health: new Map(),
  members: new Map(),
  standings: new Map(),
  shares: new Map(),
  services: new Map(),
  folders: new Map(),
  otherFolders: new Map(),
  keepers: new Map(),
  kept: new Map(),
  namespaces: new Map(),
  log: [],
};

/** Sections without changes stay the same objects. */
export function applyUpdate(before: Network, { isFirst, changes, log }: Update): Network {
  const base = isFirst ? emptyNetwork : before;
  const changed = new Map<SectionName, Map<string, unknown>>();
  for (const [section, id, item] of changes) {
    const items = changed.get(section) ?? new Map<string, unknown>(base[section]);
    changed.set(section, items);
    if (item === null) items.delete(id);
    else items.set(id, item);
  }
  const lines = log.length === 0 ? base.log : [...base.log, ...log].slice(-logLinesMax);
  return { ...base, ...Object.fromEntries(changed), log: lines };
}

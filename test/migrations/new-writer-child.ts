/** Gives each copied store its own writer, as a start of the release that wrote it would, and leaves its schema as it is. */
import { openState } from "../../src/daemon/open-state.ts";
import { loadNode } from "../../src/daemon/setup.ts";
import { scopeStores } from "../../src/host/store/scope-stores.ts";
import { systemRandom } from "../../src/host/system.ts";
import { openLastingWriter } from "../../src/state/author/lasting-writer.ts";

const node = await loadNode(process.argv[2]!);
await openState(node, { keepsSchema: true }).store.close();
const stores = scopeStores(node.paths);
for (const { scope, generation } of stores.list()) {
  const { store, origin } = stores.open(scope, generation);
  openLastingWriter({
    store,
    random: systemRandom,
    identity: node.identity,
    origin,
    keepsSchema: true,
  });
  await store.close();
}

/** `bin/coterie.js` on the TypeScript sources, with stand-ins for the daemon and for work on a data directory. */
import { registerHooks } from "node:module";

const replaced = /^\.\.\/(?:daemon|setup|start-checks)\.ts$/;

registerHooks({
  resolve: (specifier, context, next) =>
    replaced.test(specifier) && context.parentURL?.includes("/src/daemon/commands/")
      ? next("./fake-lifecycle.ts", { ...context, parentURL: import.meta.url })
      : next(specifier, context),
});

const { main } = await import("../../src/cli/main.ts");
const { commands } = await import("../../src/commands.ts");
process.exit(await main(process.argv.slice(2), commands));

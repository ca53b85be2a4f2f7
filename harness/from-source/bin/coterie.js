/** Runs the program without its bundle, so that a test's module shares the daemon's modules. See test/support/built-in-feature.ts. */
import { main } from "../../../src/cli/main.ts";
import { commands } from "../../../src/commands.ts";

process.exit(await main(process.argv.slice(2), commands));

/** `npm run partition`: `coterie testnet partition-test` with the given arguments, or without any, one short round. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";

const short = ["--rounds", "1", "--split", "2-2", "--for", "2s", "--writes", "50"];
const launcher = join(import.meta.dirname, "../bin/coterie.js");
const given = process.argv.slice(2);

if (given.length === 0) console.error(`npm run partition -- ${short.join(" ")}`);
// The command runs in this process, so that it gets the signals.
const words = ["testnet", "partition-test", ...(given.length === 0 ? short : given)];
process.argv = [process.execPath, launcher, ...words];
await import(pathToFileURL(launcher).href);

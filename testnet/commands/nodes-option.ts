import { Option } from "commander";
import { countTo } from "../../src/cli/options.ts";
import { nodesMax } from "../lab/processes/launch.ts";

/** The number of nodes, which all testnet commands spell alike. */
export function nodesOption(help: string): Option {
  return new Option("-n, --nodes <n>", help).argParser(countTo(nodesMax));
}

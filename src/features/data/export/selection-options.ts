import type { Command } from "../../../cli/command.ts";
import { collectList, prefixOption } from "../../../cli/options.ts";
import { itemTypes, type SelectionQuery } from "./selection.ts";

export type SelectionOptions = {
  readonly namespace?: readonly string[];
  readonly type?: readonly string[];
  readonly prefix?: string;
};

export function withSelectionOptions(command: Command): Command {
  return command
    .option("-n, --namespace <names>", "only these namespaces, separated by commas", collectList)
    .addOption(prefixOption())
    .option("--type <types>", `only these types: ${itemTypes.join(", ")}`, collectList);
}

export function queryOf({ namespace, type, prefix }: SelectionOptions): SelectionQuery {
  return {
    ...(namespace && { namespaces: namespace.join(",") }),
    ...(type && { types: type.join(",") }),
    ...(prefix && { prefix }),
  };
}

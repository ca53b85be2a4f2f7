/** Labels the output of several nodes, line by line. */
import { escapeJson } from "../../src/cli/format.ts";
import type { NodeRecord } from "../lab/record/schema.ts";

/** `all` gets labels even if it is one node, so that a script works with a testnet of any size. */
export function needsLabels(set: string, nodes: readonly NodeRecord[]): boolean {
  return nodes.length > 1 || set === "all";
}

/** Returns `node-0: LINE` for each line, or a JSON object with `node` and either `json` or `text`. */
export function labelLines(node: string, lines: readonly string[], json: boolean): string {
  return lines.map((line) => `${json ? jsonLine(node, line) : `${node}: ${line}`}\n`).join("");
}

function jsonLine(node: string, line: string): string {
  if (!isJsonCollection(line)) return escapeJson(JSON.stringify({ node, text: line }));
  // The line is embedded as text, since parsing would round large numbers.
  return escapeJson(`{"node":${JSON.stringify(node)},"json":${line.replaceAll("\r", "")}}`);
}

function isJsonCollection(line: string): boolean {
  if (!/^[[{]/.test(line)) return false;
  try {
    JSON.parse(line);
    return true;
  } catch {
    return false;
  }
}

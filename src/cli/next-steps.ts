/**
 * Commands that are printed as the next step. Messages name them as `coterie COMMAND`. When they are printed, they get what
 * makes them work in the user's shell: `npx` in a checkout, and the data directory of the current node.
 */
import { basename } from "node:path";
import { quote } from "../host/platform/shell.ts";
import type { Io } from "./output.ts";

export { quote };

/** Returns the command with these words, each quoted for the user's shell. */
export function commandOf(...words: readonly string[]): string {
  return `coterie ${words.map((word) => quote(word)).join(" ")}`;
}

/** Commands that do not use the data directory. */
const withoutNode = /^(?:completion|help|testnet)\b/;

/** Users' text, as `quote` and `JSON.stringify` write it. An apostrophe inside a word begins no quotation. */
const quoted = /(?<![^\s=(])(?:'[^']*'(?:\\')?)+|"(?:[^"\\]|\\.)*"/;
/** A command begins a clause, or follows a word that introduces it. Elsewhere, `coterie` is a name or part of a path. */
const command = /(?<=^|[`(]|(?:[:;|]|\b(?:as|in|run|see|with)) )coterie ([a-z]+)(?![\w/\\])/;
const pattern = new RegExp(`${quoted.source}|${command.source}`, "g");

/** Replaces `coterie` in each command of the text. Applying it twice changes nothing. */
export function runnableCommands(text: string, io: Io, dataDir?: string): string {
  const program = programName(io);
  const folder = dataDir ?? io.env["COTERIE_DATA_DIR"] ?? "";
  const node = folder === "" ? program : `${program} --data-dir ${quote(folder)}`;
  return text.replaceAll(pattern, (all, word: string | undefined) =>
    word === undefined ? all : `${withoutNode.test(word) ? program : node} ${word}`,
  );
}

function programName({ env, script }: Io): string {
  // npm, pnpm and yarn set it for scripts and for npx
  if (env["npm_config_user_agent"] !== undefined) return "npx coterie";
  return basename(script) === "coterie.js" ? `node ${quote(script)}` : "coterie";
}

/** A message of Maelstrom's protocol (doc/protocol.md there). */
import { escapeText } from "../../../../src/cli/format.ts";
import { parseJson } from "../../../judge/checkers/history-line.ts";
import type { Body } from "../workloads/workload.ts";

export type Message = {
  readonly dest: string;
  readonly body: Body;
  readonly hasId: boolean;
  /** Why Maelstrom would refuse the fields around the body. */
  readonly flaw?: string | undefined;
  /** The message as its sender wrote it. Passing this on keeps the form of its numbers, such as `1.0`. */
  readonly line: string;
};

const envelopeFields = ["id", "src", "dest", "body"];
const excerptCharsMax = 200;

export function excerpt(text: string): string {
  return text.length > excerptCharsMax ? `${text.slice(0, excerptCharsMax)}…` : text;
}

/** Makes a program's text safe for a terminal. */
export const shown = (text: string): string => escapeText(excerpt(text));

export function createMessage(src: string, dest: string, body: Body): Message {
  return { dest, body, hasId: false, line: JSON.stringify({ src, dest, body }) };
}

/** Returns what the line is instead, if it is no message. */
export function parseMessage(line: string): Message | string {
  let parsed: { id?: unknown; dest?: unknown; body?: Body | null } | null;
  try {
    parsed = JSON.parse(line) as typeof parsed;
    // Clients and services compare values. Messages between nodes are only passed on, and can be large.
    if (typeof parsed?.dest === "string" && !parsed.dest.startsWith("n"))
      parsed = parseJson(line) as typeof parsed;
  } catch {
    return "a line that is not JSON, but stdout is only for messages, one on each line; log to stderr";
  }
  const { id, dest, body } = parsed ?? {};
  if (typeof dest !== "string" || typeof body !== "object" || body === null)
    return 'a message without "dest" or "body"';
  return { dest, body, hasId: id !== undefined, flaw: envelopeFlaw(parsed!), line };
}

function envelopeFlaw(message: Body): string | undefined {
  const { id = 0, src } = message;
  if (typeof src !== "string") return '"src" must name the sender';
  if (id === null || typeof id === "string") return '"id" must be an integer, or be omitted';
  const extra = Object.keys(message).find((name) => !envelopeFields.includes(name));
  return extra && `it must not have "${extra}" outside its body`;
}

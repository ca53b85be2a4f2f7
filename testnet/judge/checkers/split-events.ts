/** Finds the events in a JSON or EDN history without parsing them. They may be indented, and may be the elements of an array. */
import { CoterieError } from "../../../src/core/errors.ts";
import { closingQuote } from "../../../src/core/json-budget.ts";
import { limits } from "../../../src/core/limits.ts";
import { testnetLimits } from "../../lab/limits.ts";

const { historyEventCharsMax, historyEventCollectionsMax } = testnetLimits;

/** `line` is where the event begins, from 1. */
type EventText = { readonly text: string; readonly line: number };

/** Text that is no event is yielded too, for the parser to refuse. Throws `TOO_LARGE` for an event that would be costly to parse. */
export function* splitEvents(history: string): Generator<EventText> {
  let line = 1;
  let lineEnd = endOfLine(history, 0);
  let isInArray = false;
  for (let at = 0; at < history.length; at++) {
    const char = history[at]!;
    if (" \t\r\n,\u00a0\ufeff".includes(char)) continue;
    if (char === ";") at = endOfLine(history, at);
    else if ("])".includes(char)) isInArray = false;
    else if ("[(".includes(char) && !isInArray) isInArray = true;
    else {
      for (; lineEnd < at; line++) lineEnd = endOfLine(history, lineEnd + 1);
      const text = firstEvent(history.slice(at, at + historyEventCharsMax + 1), line);
      yield { text, line };
      at += text.length - 1;
    }
  }
}

/** The text up to the bracket that closes its first one. */
function firstEvent(text: string, line: number): string {
  let depth = 0;
  let collections = 0;
  for (let at = 0; at < text.length; at++) {
    const char = text[at]!;
    if (char >= "," && char <= "9") continue; // Long lists of numbers consist of these.
    if (char === '"') at = closingQuote(text, at);
    else if (char === ";") at = endOfLine(text, at);
    else if (char === "\\") at++; // a character in EDN
    else if ("}])".includes(char) && --depth <= 0) return text.slice(0, at + 1);
    else if ("{[(".includes(char)) {
      if (++depth > limits.jsonDepthMax) throw tooLarge(line, limits.jsonDepthMax, "levels");
      if (++collections > historyEventCollectionsMax)
        throw tooLarge(line, historyEventCollectionsMax, "collections");
    }
  }
  if (text.length > historyEventCharsMax) throw tooLarge(line, historyEventCharsMax, "characters");
  return text;
}

function endOfLine(text: string, from: number): number {
  const end = text.indexOf("\n", from);
  return end < 0 ? text.length : end;
}

function tooLarge(line: number, max: number, unit: string): CoterieError {
  const message = `line ${line} of the history: the event has more than ${max} ${unit}`;
  return new CoterieError("TOO_LARGE", message, {
    hint: "check that its brackets and quotes are closed, or record a smaller value",
  });
}

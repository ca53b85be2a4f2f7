/** Turns plain text into parts of a manual page. */

/** Roff would interpret these characters, or print typographic ones that a shell does not accept. */
const escapes: Readonly<Record<string, string>> = {
  "\\": "\\e",
  "-": "\\-",
  "'": "\\(aq",
  '"': "\\(dq",
  "`": "\\(ga",
  "^": "\\(ha",
  "~": "\\(ti",
};

export function escapeRoff(text: string): string {
  return text
    .replaceAll(/[\\\-'"`^~]|\P{ASCII}/gu, (character) => escapes[character] ?? glyphOf(character))
    .replaceAll(/^\./gm, "\\&."); // A leading dot would begin a request.
}

function glyphOf(character: string): string {
  return `\\[u${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0")}]`;
}

/** The body is already roff. An empty section is omitted. */
export function section(title: string, body: readonly string[]): string[] {
  return body.length === 0 ? [] : [`.SH ${title}`, ...body];
}

/** Keeps single line breaks, as `coterie help` does. */
export function paragraphs(text: string): string[] {
  const parts = escapeRoff(text.trim()).split(/\n{2,}/);
  return [parts.map((part) => part.replaceAll("\n", "\n.br\n")).join("\n.PP\n")];
}

export function item(term: string, meaning: string): string {
  return `.TP\n.B ${escapeRoff(term)}\n${escapeRoff(meaning)}`;
}

/** The lines are never wrapped, so that they can be copied. */
export function literal(lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : [".EX", ...lines.map(escapeRoff), ".EE"];
}

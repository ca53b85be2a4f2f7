/** What `smol-toml` throws. */
type TomlError = { readonly message: string; readonly line: number };

const names: Readonly<Record<string, string>> = {
  "\u00a0": "a no-break space",
  "\u200b": "a zero-width space",
  "\u202f": "a narrow no-break space",
  "\u3000": "a full-width space",
  "\ufeff": "a byte order mark",
};
const invisible = /(?![ \t])[\p{Z}\p{Cc}\p{Default_Ignorable_Code_Point}]/u;
/** Strings and comments may hold any of them except control characters. */
const freeText = /"(?:[^"\\\p{Cc}]|\\.)*"|'[^'\p{Cc}]*'|#\P{Cc}*/gu;

/** Says why the text is not TOML. The parser does not name a character that nobody can see, as is left by pasting from a web page. */
export function tomlErrorReason(error: TomlError, text: string): string {
  const [reason = ""] = error.message.replace("Invalid TOML document: ", "").split("\n");
  const line = text.split(/\r?\n/)[error.line - 1] ?? "";
  const found = invisible.exec(line.replaceAll(freeText, (free) => " ".repeat(free.length)));
  if (found === null) return reason;
  const code = found[0].codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0");
  const name = names[found[0]] ?? "an invisible character";
  return `${reason}; column ${found.index + 1} has ${name} (U+${code}): delete it, or type a plain space`;
}

/** Parses a line of gitignore syntax (https://git-scm.com/docs/gitignore). Characters are UTF-16 units. */

export type Rule = {
  readonly isNegated: boolean;
  readonly needsDirectory: boolean;
  /** Otherwise it matches a name at any depth. */
  readonly isAnchored: boolean;
  readonly glob: string;
};

/** `ranges` has the first and the last character of each range. */
export type CharClass = { readonly isNegated: boolean; readonly ranges: string };
/** A number is the code of a literal character. */
export type Token = number | CharClass | "?" | "*" | "**/";

const namedRanges = new Map(
  Object.entries({
    alnum: "09AZaz",
    alpha: "AZaz",
    blank: "  \t\t",
    cntrl: "\0\x1f\x7f\x7f",
    digit: "09",
    graph: "!~",
    lower: "az",
    print: " ~",
    punct: "!/:@[`{~",
    space: "  \t\n\r\r",
    upper: "AZ",
    xdigit: "09AFaf",
  }),
);

/** Only a pattern for every name matches this one. */
export const anyName = "\u0001\u0002\u0003";

/** A glob that matches this path. */
export const escapeGlob = (path: string): string =>
  path.replaceAll(/[*?[\\]/g, "\\$&").replaceAll(/[\r\n\ufffd]/g, "?");

export function parseRule(line: string): Rule {
  let end = line.length;
  while (line[end - 1] === " ") end--;
  let backslashes = 0;
  while (line[end - backslashes - 1] === "\\") backslashes++;
  const isNegated = line.startsWith("!");
  const body = line.slice(isNegated ? 1 : 0, end + (backslashes % 2));
  const needsDirectory = body.endsWith("/");
  const path = needsDirectory ? body.slice(0, -1) : body;
  const glob = path.startsWith("/") ? path.slice(1) : path;
  return { isNegated, needsDirectory, isAnchored: path.includes("/"), glob };
}

/** Undefined if the glob is malformed. As in git, it then matches nothing. */
export function tokensOf({ glob, isAnchored }: Rule): Token[] | undefined {
  const tokens: Token[] = isAnchored ? [] : ["**/"];
  for (let at = 0; at < glob.length; at++) {
    if (glob[at] === "*") {
      const first = at;
      while (glob[at + 1] === "*") at++;
      const isWholeName = (glob[first - 1] ?? "/") === "/" && (glob[at + 1] ?? "/") === "/";
      if (at === first || !isWholeName) tokens.push("*");
      else if (++at < glob.length) tokens.push("**/");
      else tokens.push("**/", "*");
    } else if (glob[at] === "[") {
      const parsed = parseClass(glob, at + 1);
      if (parsed === undefined) return undefined;
      tokens.push(parsed);
      at = parsed.end;
    } else if (glob[at] === "?") tokens.push("?");
    else if (glob[at] === "\\" && ++at === glob.length) return undefined;
    else tokens.push(glob.charCodeAt(at));
  }
  return tokens;
}

/** `start` follows the opening bracket, and `end` is at the closing one. */
function parseClass(glob: string, start: number): (CharClass & { end: number }) | undefined {
  const isNegated = glob[start] === "!" || glob[start] === "^";
  let [ranges, rangeStart] = ["", ""];
  for (let at = isNegated ? start + 1 : start; at < glob.length; at++) {
    if (glob[at] === "]" && ranges !== "") return { isNegated, ranges, end: at };
    const close = glob.startsWith("[:", at) ? glob.indexOf("]", at) : -1;
    if (close > at + 2 && glob[close - 1] === ":") {
      const named = namedRanges.get(glob.slice(at + 2, close - 1));
      if (named === undefined) return undefined;
      [ranges, rangeStart, at] = [ranges + named, "", close];
      continue;
    }
    const isRange = glob[at] === "-" && rangeStart !== "" && glob[at + 1] !== "]";
    if (isRange) at++;
    if (glob[at] === "\\") at++;
    const char = glob.charAt(at);
    ranges += (isRange ? rangeStart : char) + char;
    rangeStart = isRange ? "" : char;
  }
  return undefined;
}

export function isInClass({ isNegated, ranges }: CharClass, code: number): boolean {
  for (let at = 0; at < ranges.length; at += 2) {
    if (ranges.charCodeAt(at) <= code && code <= ranges.charCodeAt(at + 1)) return !isNegated;
  }
  return isNegated;
}

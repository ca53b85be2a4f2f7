/**
 * Line breaks. In a document they are line feeds, and a file keeps its own. If documents had both kinds, a member who converts
 * the breaks while another deletes a line would leave half a break behind.
 */

/** Carriage returns before a line feed. The look-behind keeps the search linear in long runs. */
const returnsBeforeLineFeed = /(?<!\r)\r+(?=\n)/g;

export function withLineFeeds(text: string): string {
  return text.replaceAll(returnsBeforeLineFeed, "");
}

/** Ranges of the carriage returns that `withLineFeeds` removes. */
export function findReturns(text: string): { readonly at: number; readonly length: number }[] {
  return Array.from(text.matchAll(returnsBeforeLineFeed), ({ index, 0: { length } }) => {
    return { at: index, length };
  });
}

/** Writes line feeds as `model` has its first line break. */
export function withLineBreaksOf(model: string, text: string): string {
  return /\r?\n/.exec(model)?.[0] === "\r\n" ? text.replaceAll("\n", "\r\n") : text;
}

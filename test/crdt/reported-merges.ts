/** Concurrent edits that 0.8.0 merged into something that nobody wrote. */

export type Clash = {
  readonly name: string;
  readonly base: string;
  readonly ann: string;
  readonly bob: string;
};

const paragraphs = (...lines: string[]): string => `${lines.join("\n\n")}\n`;

/** Each is a line, its value, Ann's version and Bob's. */
export const rivalValues = [
  ["% drives on Friday.", "Tim", "Tom", "Tina"],
  ["coffee %", "4.50", "4.90", "5.50"],
  ["tax due %", "2027-03-10", "2027-03-24", "2027-04-10"],
  ["Tue % standup", "09:30", "09:45", "14:30"],
  ["noon %", "5mg", "10mg", "5g"],
  ["modified: %", "2027-01-04T10:15:20", "2027-01-04T10:48:20", "2027-01-04T11:15:07"],
] as const;

/** Ann changes a value in the first `places` of three paragraphs, beginning with the second. Bob changes only that one. */
function rivals([line, old, hers, his]: (typeof rivalValues)[number], places: 1 | 3): Clash {
  const text = (outer: string, middle: string): string =>
    paragraphs(
      ...[outer, middle, outer].flatMap((value, at) => [`# ${at}`, line.replace("%", value)]),
    );
  const outer = places === 3 ? hers : old;
  return {
    name: `${old} in ${places} places`,
    base: text(old, old),
    ann: text(outer, hers),
    bob: text(old, his),
  };
}

function unwrapped(name: string, next: string): Clash {
  const text = (start: string): string => `${start}\n${next}\nOrder the cake.\n`;
  return {
    name,
    base: text("The hall is booked.\nThe deposit is due soon."),
    ann: text("The hall is booked. The deposit is due soon."),
    bob: text("The hall is booked."),
  };
}

export const clashes: readonly Clash[] = [
  ...rivalValues.flatMap((values) => [rivals(values, 1), rivals(values, 3)]),
  {
    name: "a ticked task",
    base: "- [ ] call Tim\n- [ ] pay rent\n- [ ] buy milk\n",
    ann: "- [x] call Tim\n- [x] pay rent\n- [x] buy milk\n",
    bob: "- [ ] call Tim\n- [ ] renew passport\n- [ ] buy milk\n",
  },
  unwrapped("a joined line before a heading", "## Food"),
  unwrapped("a joined line before a blank one", ""),
];

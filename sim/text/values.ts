/** Values that people correct by a character or two. Any two versions of one differ so little that a mixture of them looks like a third. */

/** Each list has a value, and then the versions that authors make of it. */
export type Versions = readonly [string, string, string, string];

const numbers: readonly Versions[] = [
  ["4.50", "4.90", "5.50", "-4.50"],
  ["2027-03-10", "2027-03-24", "2027-04-10", "2028-03-10"],
  ["09:30", "09:45", "14:30", "09:30:15"],
  ["1500", "150", "500", "15000"],
  ["10.0.0.7", "10.0.0.8", "10.0.1.7", "10.0.0.7/24"],
];

const fields: readonly Versions[] = [
  ...numbers,
  ["Tim", "Tom", "Tina", "Kim"],
  ["5mg", "10mg", "5g", "5mcg"],
  ["ann@example.org", "ann@example.com", "anne@example.org", "ann@examples.org"],
  ["10 March 2027", "24 March 2027", "10 April 2027", "10 March 2028"],
];

export const values = {
  numbers,
  fields,
  prose: [
    ...fields,
    ["5 mg", "10 mg", "5 g", "50 mg"],
    ["1,250", "1,350", "2,250", "1,250.50"],
    ["March 10", "March 24", "April 10", "March 1"],
  ],
  chinese: [
    ...numbers,
    ["3月10日", "3月24日", "4月10日", "3月1日"],
    ["三月十日", "三月十五日", "四月十日", "三月二十日"],
    ["张三", "李三", "张四", "王三"],
    ["王小明", "李小明", "王小红", "王大明"],
    ["星期一", "星期二", "礼拜一", "星期日"],
  ],
} satisfies Record<string, readonly Versions[]>;

/** A task is one value, since its tick says something about all of its words. */
export const task: Versions = [
  "- [ ] pay rent",
  "- [x] pay rent",
  "- [ ] renew passport",
  "- [ ] pay taxes",
];

/** The kinds of text that people edit, as lists of atoms: words, punctuation and white space. */
import type { Prng } from "../engine/prng.ts";
import { task, values, type Versions } from "./values.ts";

export type TextKind = keyof typeof kinds;

/** Draws the words of one text. */
type Words = { readonly prng: Prng; any(): string; serial(): string; readonly value: string };

type Kind = {
  /** The most frequent words. Rarer ones are made up from their letters, or are compounds if there are no spaces. */
  readonly common: string;
  /** Typed words consist of these, so that they are not mistaken for their neighbours. */
  readonly typed: string;
  /** What separates words. */
  readonly space: string;
  /** One of these recurs in a text. */
  readonly values: readonly Versions[];
  /** A line, or in JSON a record. */
  record(words: Words): string[];
};

const english =
  "the of and to a in is that it for on with as was be by at this from or have not are we will but they all can colour budget " +
  "meeting office report change member before after because should between another through number people";

function sentences(space: string, comma: string, stop: string): Kind["record"] {
  return ({ prng, any, value }) => {
    if (prng.chance(0.1)) return ["\n"];
    const hasValue = prng.chance(0.3);
    if (hasValue && value === task[0]) return [value, "\n"];
    const atoms = hasValue && prng.chance(0.3) ? [value, space || comma] : [];
    for (let left = 3 + prng.below(prng.chance(0.2) ? 60 : 12); left > 0; left--) {
      const mark = prng.chance(0.15) ? prng.pick([comma, stop]) : "";
      atoms.push(any(), ...(left > 1 ? [mark, space] : [stop, "\n"]));
    }
    if (hasValue && atoms[0] !== value) atoms.splice(-2, 0, space || comma, value);
    return atoms;
  };
}

function statement({ prng, any, value }: Words): string[] {
  const shapes = [
    () => ["}"],
    () => ["return", " ", prng.chance(0.5) ? value : any(), ";"],
    () => ["if", " ", "(", any(), " ", ">", " ", `${prng.below(10)}`, ")", " ", "{"],
    () => ["const", " ", any(), " ", "=", " ", any(), "(", any(), ",", " ", any(), ")", ";"],
    () => [any(), ".", any(), "(", ")", ";"],
  ];
  return prng.chance(0.1) ? ["\n"] : ["  ".repeat(prng.below(4)), ...prng.pick(shapes)(), "\n"];
}

const latin = { common: english, typed: "BCDFGHJKLMNPQRSTVWXZ", space: " ", values: values.fields };
const colours = ["red", "green", "blue"];
const field = (name: string): string[] => ['"', name, '"', ":"];

const kinds = {
  prose: { ...latin, values: [...values.prose, task, task], record: sentences(" ", ",", ".") },
  code: { ...latin, record: statement },
  table: {
    ...latin,
    record: ({ serial, value }) => [
      "row",
      " ",
      serial(),
      ":",
      " ",
      "colour",
      " ",
      "is",
      " ",
      value,
      "\n",
    ],
  },
  csv: {
    ...latin,
    record: ({ prng, any, serial, value }) =>
      [
        serial(),
        any(),
        prng.pick(colours),
        prng.chance(0.3) ? value : `${prng.below(900)}`,
      ].flatMap((cell, at) => [cell, at < 3 ? "," : "\n"]),
  },
  json: {
    ...latin,
    record: ({ prng, any, serial, value }) =>
      [
        ["{", ...field("id"), serial(), ","],
        [...field("name"), '"', prng.chance(0.3) ? value : any(), '"', ","],
        [...field("colour"), '"', prng.pick(colours), '"', "}", ","],
      ].flat(),
  },
  chinese: {
    common:
      "的 我们 在 是 了 明天 办公室 开会 讨论 预算 和 这个 问题 需要 可以 公司 已经 没有 时间 工作 但是 因为 大家 计划 报告 下周 完成 客户 " +
      "项目 技术 发展 市场 重要 结果 方法 数据 系统 管理 服务 产品 学生 老师 城市 历史 文化 生活 朋友 家庭 经济 社会",
    typed: "甲乙丙丁戊己庚辛壬癸子丑寅卯辰巳午申酉戌亥鼠牛虎兔龙蛇马羊猴鸡狗猪",
    space: "",
    values: values.chinese,
    record: sentences("", "，", "。"),
  },
  japanese: {
    common:
      "の に は を が と で です ます した から 私たち 明日 会議 予算 会社 報告 時間 仕事 ください について しかし これ それ " +
      "データ システム プロジェクト 必要 確認 予定 問題 結果 連絡 資料 来週 お客様 ありがとう",
    typed: "春夏秋冬東西南北山川海空森林花鳥風月雪雨",
    space: "",
    values: values.numbers,
    record: sentences("", "、", "。"),
  },
  thai: {
    common:
      "ที่ การ และ ใน เรา จะ ประชุม พรุ่งนี้ สำนักงาน งบประมาณ ของ มี ได้ ไม่ เป็น ความ รายงาน เวลา ทำงาน บริษัท ลูกค้า ข้อมูล " +
      "ระบบ ปัญหา ต้อง แล้ว สัปดาห์ หน้า เพราะ แต่ โครงการ ผล",
    typed: "ฃฅฆฉซฌฎฏฐฑฒธฝฟภฤฦศฬฮ",
    space: "",
    values: values.numbers,
    record: sentences("", " ", " "),
  },
  arabic: {
    common:
      "في من على أن إلى هذا مع نحن غداً المكتب اجتماع الميزانية التقرير الوقت العمل الشركة لكن لأن يجب كان التي الأسبوع " +
      "المشروع البيانات مُدَرِّس نتيجة",
    typed: "پچژگڤڠڭۆێەڕڵ",
    space: " ",
    values: values.numbers,
    record: sentences(" ", "،", "."),
  },
  emoji: {
    common:
      "😀 😂 👍 👍🏽 👍🏿 ❤️ 🎉 🚀 👨‍👩‍👧 👨‍👩‍👦 👩‍💻 🇩🇪 🇩🇰 🇨🇳 🔥 🙏 😅 😭 🤔 ✨ 🍕 🐱 🐶 🌍 ☕ 📅 ✅ ❌ 💡 📌 🎂 🌧️ 🚲 🏠 📚 🎵 ⚽ 🌙 🍎 🔑",
    typed: "🦀🦁🦂🦃🦄🦅🦆🦇🦈🦉🦊🦋🦌🦍🦎🦏🦐🦑🦒🦓",
    space: "",
    values: values.numbers,
    record: sentences("", " ", "!"),
  },
} satisfies Record<string, Kind>;

export const textKinds = Object.keys(kinds) as TextKind[];

export class Writer {
  readonly space: string;
  /** The value that recurs in the text, and its corrections. */
  readonly versions: Versions;
  readonly #prng: Prng;
  readonly #kind: Kind;
  readonly #vocabulary: string[];
  readonly #typed = new Set<string>();
  #serial = 0;

  constructor(prng: Prng, name: TextKind) {
    const kind: Kind = kinds[name];
    this.space = kind.space;
    this.#prng = prng;
    this.#kind = kind;
    const common = kind.common.split(" ");
    const letters = common.join("").match(/\p{L}\p{M}*/gu)!;
    // Each emoji is a word of its own.
    const rare = Array.from({ length: name === "emoji" ? 0 : 2_000 }, () =>
      kind.space === "" ? prng.pick(common) + prng.pick(common) : this.#wordOf(letters, 4),
    );
    this.versions = prng.pick(kind.values);
    this.#vocabulary = [...common, ...rare];
  }

  /** Word frequencies follow Zipf's law. */
  record(): string[] {
    const any = (): string =>
      this.#vocabulary[Math.floor(this.#vocabulary.length ** this.#prng.float()) - 1]!;
    const serial = (): string => `${++this.#serial}`;
    const words = { prng: this.#prng, any, serial, value: this.versions[0] };
    return this.#kind.record(words).filter((atom) => atom !== "");
  }

  /** A word that is nowhere else. */
  typedWord(): string {
    const word = this.#wordOf(Array.from(this.#kind.typed), this.space === "" ? 2 : 4);
    return this.#typed.has(word) ? this.typedWord() : (this.#typed.add(word), word);
  }

  #wordOf(letters: readonly string[], lengthMin: number): string {
    const length = lengthMin + this.#prng.below(lengthMin);
    return Array.from({ length }, () => this.#prng.pick(letters)).join("");
  }
}

/** Members edit files of one document while they are apart. Each member is a document in memory. */
import { describe, expect, test } from "vitest";
import { editsOfCopy } from "../../../../src/crdt/copy-edits.ts";
import { splicesOf } from "../../../../src/crdt/diff/hunks.ts";
import type { Splice } from "../../../../src/crdt/splices.ts";
import { clientOfUpdate, docClientsMax } from "../../../../src/crdt/text.ts";
import { EditRecord } from "../../../../src/features/data/documents/edit-record.ts";
import { documentLimits } from "../../../../src/features/data/documents/limits.ts";
import {
  type Copy,
  mergeCopy,
  rivalLinesOf,
} from "../../../../src/features/data/documents/merge-copy.ts";
import { refusals } from "../../../../src/features/data/documents/refusals.ts";
import { YjsText } from "../../../../src/features/data/documents/yjs-text.ts";
import { rows } from "../../../crdt/merged-texts.ts";

function group(first: string, format?: Copy["format"]) {
  const log: { client: number; update: Uint8Array }[] = [];
  const [ann, bob, cat] = [1, 2, 3].map((number) => {
    const [client, document] = [number * docClientsMax, new YjsText()];
    document.create(first);
    let [file, received] = [first, 0];
    const write = (updates: Iterable<Uint8Array>): void => {
      for (const update of updates) log.push({ client, update });
    };
    return {
      document,
      edit(text = file, rivals?: Copy["rivals"]): string {
        write(mergeCopy(document, client, { base: file, text, format, rivals }));
        return (file = document.toString());
      },
      /** As 0.9.0 edits, or with `editor` as an editor does. */
      editOwn(text: string, editor = 0): void {
        const copy = new YjsText();
        copy.create(first);
        copy.apply(log.filter((each, at) => at < received || each.client === client));
        const updates = copy.edit(client + editor, splicesOf(editsOfCopy(copy.toString(), text)));
        document.apply(updates.map((update) => ({ client, update })));
        write(updates);
        file = text;
      },
      type(splices: Splice[]): void {
        write(document.edit(client + 1, splices));
      },
      receive(): void {
        document.apply(log.slice(received).filter((each) => each.client !== client));
        received = log.length;
      },
      rivals: () => rivalLinesOf(document, format).map(({ line, text }) => `${line}: ${text}`),
    };
  });
  const all = [ann!, bob!, cat!];
  const meet = (): void => all.forEach((each) => each.receive());
  return { ann: ann!, bob: bob!, cat: cat!, all, meet, log };
}

const config = (port: string, debug = "no"): string => `name web\nport ${port}\ndebug ${debug}\n`;

describe("the same edit on two members", () => {
  test.each([
    ["a value", config("80"), config("81")],
    ["a first line", "b\n", "a\nb\n"],
    ["a last line", "a\n", "a\nb\n"],
    ["a deletion and two values", "a 1\nb 2\nc 3\nd 4\n", "a 5\nc 3\nd 6\n"],
    ["a long passage", "a\n", `a\n${"word ".repeat(8_000)}\n`],
  ])("applies once: %s", (_what, base, text) => {
    const { ann, bob, all, meet } = group(base);
    for (const each of [ann, bob]) each.edit(text);
    meet();
    expect(all.map((each) => each.edit())).toEqual([text, text, text]);
  });

  test("applies once beside edits that differ", () => {
    const { ann, bob, cat, meet } = group(config("80"));
    ann.edit(config("81", "yes"));
    bob.edit(config("81").replace("web", "mail"));
    meet();
    expect(cat.edit()).toBe(config("81", "yes").replace("web", "mail"));
  });

  test("applies twice if the second author has seen the first, and again after a deletion", () => {
    const { ann, bob, cat, meet } = group("a\n");
    for (const text of ["a\nx\n", "a\n", "a\nx\n", "a\ny\n", "a\nx\n"])
      expect(ann.edit(text)).toBe(text);
    meet();
    bob.edit(`${bob.edit()}x\n`);
    meet();
    expect(cat.edit()).toBe("a\nx\nx\n");
  });

  test("is refused, and takes one client id each, if it has too many insertions", () => {
    const count = documentLimits.docSharedInsertionsMax + 1;
    const text = (value: string): string => rows(count, (at) => `row ${at} is ${value}\n`);
    const { ann, bob, cat, meet, log } = group(text("red"));
    for (const each of [ann, bob]) each.edit(text("blue"));
    meet();
    expect(log).toHaveLength(2);
    expect(cat.rivals()).toHaveLength(count);
  });
});

describe.each(["edit", "editOwn"] as const)("rivals that were written by %s", (how) => {
  const rivalPorts = (): ReturnType<typeof group> => {
    const members = group(config("80"));
    members.ann[how](config("81"));
    members.bob[how](config("90"));
    members.meet();
    return members;
  };

  test.each([
    ["two values", "a\nport 80\n", "a\nport 81\n", "a\nport 90\n"],
    ["two values of one letter", "a\n5\n", "a\n6\n", "a\n7\n"],
    ["two words at one place", "a\nb c\n", "a\nb x c\n", "a\nb y c\n"],
    ["a value in a deleted line", "a\nb,1\nc,2\n", "a\nb,5\nc,2\n", "a\nc,2\n"],
    ["a word in a deleted line", "a\nb c\nd\n", "a\nb x c\nd\n", "a\nd\n"],
    ["an inner word in a deleted line", "a\nb c e f\nd\n", "a\nb x c e f\nd\n", "a\nd\n"],
    ["two inner words at one place", "a\nb c e f\n", "a\nb x c e f\n", "a\nb y c e f\n"],
    ["two indentations", "a\nb\n", "a\n  b\n", "a\n\tb\n"],
    ["overlapping changes", "a\nb c d e\n", "a\nb x e\n", "a\nb c y\n"],
    ["new lines that are equal in part", "a\n", "a\nb\n", "a\nb\nc\n"],
  ])("are found, and resolved for all: %s", (_what, base, hers, his) => {
    const { ann, bob, cat, all, meet } = group(base);
    ann[how](hers);
    bob[how](his);
    meet();
    for (const each of all) expect(each.rivals()).toEqual([expect.stringMatching(/^2: /)]);
    expect(() => cat.edit()).toThrow(refusals.rivals.message);
    expect(() => cat.edit(undefined, "resolve")).toThrow(refusals.rivals.message);
    const both = cat.edit(undefined, "take");
    meet();
    expect(ann.rivals()).toHaveLength(1);
    cat.edit(both, "resolve");
    meet();
    expect(all.map((each) => each.edit())).toEqual([both, both, both]);
  });

  test("stop an edit of their line that has not seen them, but no other edit", () => {
    const { ann, bob, meet } = rivalPorts();
    expect(() => ann.edit(config("82"))).toThrow(refusals.rivals.message);
    expect(() => ann.edit(config("82"), "take")).toThrow(refusals.clash.message);
    const both = ann.edit(config("81", "yes"), "take");
    ann.edit(both.replace("port", "new\nport"));
    meet();
    expect(bob.rivals()).toEqual([expect.stringMatching(/^3: port \d\d \d\d\n$/)]);
  });

  test("end with a correction in a file, of 0.9.0 too, or in an editor", () => {
    for (const way of ["file", 0, 1] as const) {
      const { bob, cat, meet } = rivalPorts();
      bob.edit(undefined, "take");
      if (way === "file") bob.edit(config("90"));
      else bob.editOwn(config("90"), way);
      meet();
      expect(cat.edit()).toBe(config("90"));
    }
  });

  test.each([
    ["81", []],
    ["90", [expect.stringMatching(/^2: port (?:81\nport 90|90\nport 81)\n$/)]],
  ])("lose no version if two members correct them apart, to 81 and %s", (port, rivals) => {
    const { ann, bob, cat, meet } = rivalPorts();
    for (const each of [ann, bob]) each.edit(undefined, "take");
    ann.edit(config("81"));
    bob.edit(config(port));
    meet();
    expect(cat.rivals()).toEqual(rivals);
    expect(cat.document.toString()).toContain(`port ${port}\n`);
  });

  test("are found if one author has changed the value again", () => {
    const { ann, bob, cat, meet } = group(config("80"));
    for (const port of ["81", "82"]) ann[how](config(port));
    bob[how](config("90"));
    meet();
    expect(cat.rivals()).toEqual([expect.stringMatching(/82/)]);
  });

  test.each([
    ["a line among deleted ones", "a\nb\nc\nd\n", "a\nb\nx\nc\nd\n", "a\nd\n", /^a\nx\nd\n$/],
    ["a word after deleted ones", "a b c d e\n", "a b x c d e\n", "a c d e\n", /^a x c d e\n$/],
    ["lines after a last one without a break", "a", "a\nb", "a\nc", /^a\n(?:b\nc|c\nb)$/],
  ])("do not include %s", (_what, base, hers, his, both) => {
    const { ann, bob, cat, meet } = group(base);
    ann[how](hers);
    bob[how](his);
    meet();
    expect(cat.edit()).toMatch(both);
  });

  test("end when an editor makes one value of parts of both", () => {
    const { bob, cat, meet } = rivalPorts();
    const at = bob.edit(undefined, "take").indexOf("port ") + "port 8".length;
    bob.type([{ at, remove: 3, insert: "" }]);
    meet();
    expect(cat.edit()).toMatch(/port (?:80|91)\n/);
  });

  test("do not include each member's own lines, unless they break a data file", () => {
    for (const format of [undefined, "csv", "toml"] as const) {
      const { ann, bob, cat, meet } = group("a,1\n", format);
      ann[how]("a,1\nb,2\n");
      bob[how]("a,1\nc,3\n");
      meet();
      expect(cat.rivals()).toHaveLength(format === "toml" ? 1 : 0);
    }
  });
});

test("members' own lines stay no rivals when somebody joins them in an editor", () => {
  const { ann, bob, cat, meet } = group("a\n");
  ann.edit("a\nb\n");
  bob.edit("a\nc\n");
  meet();
  cat.editOwn(cat.edit().replace(/(?<=[bc])\n(?=[bc])/, " "), 1);
  meet();
  expect(ann.edit()).toMatch(/^a\n(?:b c|c b)\n$/);
});

test("two new last members break JSON, which needs no name to be recognized", () => {
  const json = (rest: string): string => `{\n  "a": 1,\n${rest}}\n`;
  const { ann, bob, cat, meet } = group(json(""));
  ann.edit(json('  "b": 2\n'));
  bob.edit(json('  "c": 3\n'));
  meet();
  expect(cat.rivals()).toEqual([expect.stringMatching(/^3: .*\n.*\n$/)]);
});

test("a document with many client ids gets no more of them", () => {
  const { ann, log } = group("0\n");
  for (let client = 10; client < 10 + documentLimits.docSharedClientsMax; client++)
    ann.document.edit(client * docClientsMax, [{ at: 0, remove: 0, insert: "\n" }]);
  ann.edit(`${ann.edit()}a\n`);
  expect(log.map(({ update }) => clientOfUpdate(update))).toEqual([docClientsMax]);
});

test("the record of edits keeps only the latest ranges", () => {
  const [record, max] = [new EditRecord(), documentLimits.docRecordedRangesMax];
  for (let clock = 0; clock <= 3 * max; clock++)
    record.add(16, 16, { structs: [], deletes: new Map([[32, [{ clock, length: 1 }]]]) });
  const { deletions } = record;
  expect([deletions.length, deletions.at(-1)!.clock]).toEqual([max, 3 * max]);
});

describe.each([
  ["json", '{"name": "%", "age": 3}\n'],
  ["csv", "age,name\n3,%\n"],
  ["csv", 'name,age\n"%",3\n'],
  ["toml", "# Ann's\nname = '%'\nage = 3\n"],
] as const)("a field of several words in %s: %j", (format, template) => {
  const text = (name: string): string => template.replace("%", name);

  test.each([
    ["Ann Lee", "Bob Lee", "Ann Wu"],
    ["Ann", "Ann Lee", "Dr Ann"],
    ["rm -r build", "rm -r src", "ls -r build"],
    ["12 Main Street", "12 Main Street North", "Flat 12 Main Street"],
    ["北京市海淀区", "南京市海淀区", "北京市朝阳区"],
  ])("is one value: %s", (base, one, other) => {
    for (const isApart of [true, false]) {
      const { ann, bob, meet } = group(text(base), format);
      ann.edit(text(one));
      if (isApart) bob.edit(text(other));
      meet();
      expect(() => bob.edit(text(other))).toThrow(refusals[isApart ? "rivals" : "clash"].message);
    }
  });

  test("merges with the same edit, and with one of the next field", () => {
    const { ann, bob, cat, meet } = group(text("Ann Lee"), format);
    for (const each of [ann, bob]) each.edit(text("Ann Wu"));
    cat.edit(text("Ann Lee").replace("3", "4"));
    meet();
    expect(ann.edit()).toBe(text("Ann Wu").replace("3", "4"));
  });
});

test("two values for one new key of JSON are refused, wherever they were put", () => {
  const json = (...keys: string[]): string => `{\n${keys.join(",\n")}\n}\n`;
  const old = ['"a": [{"a": ":"}]', '"b": 2', '"c": 3'];
  for (const isApart of [true, false]) {
    const { ann, bob, meet } = group(json(...old), "json");
    ann.edit(json('"port": 1', ...old));
    if (isApart) bob.edit(json(...old, '"port": 2'));
    meet();
    expect(() => bob.edit(json(...old, '"port": 2'))).toThrow(
      refusals[isApart ? "invalid" : "clash"].message,
    );
  }
});

test("a name that one member has lengthened and another has changed is refused", () => {
  const { ann, bob, meet } = group("会议由张三主持。\n");
  ann.edit("会议由张三丰主持。\n");
  bob.edit("会议由李三主持。\n");
  meet();
  expect(() => ann.edit()).toThrow(refusals.rivals.message);
});

test.each(["json", "toml"] as const)("new lines at one place are refused in %s", (format) => {
  const text = (line: string): string =>
    format === "json"
      ? `{\n${line && `"${line}": 1,\n`}"z": 0\n}\n`
      : `${line && `${line} = 1\n`}z = 0\n`;
  for (const isApart of [true, false]) {
    const { ann, bob, meet } = group(text(""), format);
    ann.edit(text("a"));
    if (isApart) bob.edit(text("b"));
    meet();
    expect(() => bob.edit(text("b"))).toThrow(refusals[isApart ? "rivals" : "clash"].message);
  }
});

test("a file gets JSON that one member or an editor has broken", () => {
  const { ann, bob, cat, meet } = group('{"a": 1, "b": 2}', "json");
  ann.edit('{"a": 5 "b": 2}');
  meet();
  expect(cat.edit()).toBe('{"a": 5 "b": 2}');
  cat.edit('{"a": 6, "b": 2}');
  meet();
  bob.editOwn('{"a": 6, "b": 2, "c}', 1);
  meet();
  expect(cat.edit()).toBe('{"a": 6, "b": 2, "c}');
});

test("an update that builds on missing text is no rival", () => {
  const { ann, cat, log } = group(config("80"));
  for (const port of ["81", "82"]) ann.edit(config(port));
  expect(cat.document.apply(log.slice(-1))).toEqual(["partly"]);
  expect(cat.rivals()).toEqual([]);
});

test("two people who type at one place in editors are no rivals", () => {
  const { ann, bob, cat, meet } = group('{"port": 80}', "json");
  ann.editOwn('{"port": 81}', 1);
  bob.editOwn('{"port": 90}', 1);
  meet();
  expect(cat.edit()).toMatch(/81 90|90 81/);
});

test("deletions on both sides of a word that their author has seen are no rivals", () => {
  const { ann, bob, cat, meet } = group("one two three four\n");
  ann.edit("one two and three four\n");
  meet();
  bob.edit();
  bob.edit("one and four\n");
  meet();
  expect(cat.edit()).toBe("one and four\n");
});

test("a new column and a new row are refused, but one author may break a table", () => {
  const [base, wider, longer] = ["a,1\nb,2\n", "a,1,x\nb,2,y\n", "c,3\na,1\nb,2\n"];
  const apart = group(base, "csv");
  apart.ann.edit(wider);
  apart.bob.edit(longer);
  apart.meet();
  for (const each of apart.all) expect(() => each.edit()).toThrow(refusals.invalid.message);
  expect(apart.cat.edit(undefined, "take")).toBe(`c,3\n${wider}`);

  const { ann, bob, cat, meet } = group(base);
  ann.edit(wider);
  meet();
  expect(() => bob.edit(longer)).toThrow(refusals.clash.message);
  ann.edit(`${wider}the end\n`);
  meet();
  expect(cat.edit()).toBe(`${wider}the end\n`);
});

test("an update that is taken back leaves no rival", () => {
  const { ann, bob, log } = group(config("80"));
  ann.edit(config("81"));
  ann.document.journal.clear();
  bob.edit("name web\ndebug no\n");
  ann.document.apply(log.slice(-1));
  ann.document.journal.endStep(1);
  expect(ann.rivals()).toHaveLength(1);
  ann.document.journal.rewind(1);
  expect(ann.rivals()).toEqual([]);
});

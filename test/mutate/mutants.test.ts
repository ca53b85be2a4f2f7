import { runInNewContext } from "node:vm";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { instrument, keyOf } from "../../scripts/mutate/mutants.ts";
import { inTargets, sample } from "../../scripts/mutate/selection.ts";

const mutantsOf = (text: string, file = "src/a.ts") => instrument(file, text, 0).mutants;

test.each([
  ["if (a) erase();", ["a → true", "a → false"]],
  ["if (a) return;", ["a → false"]],
  ["if (a) { log(); throw e; }", ["a → false"]],
  ["if (a) return true;", ["a → true", "a → false"]],
  ["if (a && b && c) erase();", ["a && b && c → false", "a → true", "b → true", "c → true"]],
  ["if (a || b) throw e;", ["a → false", "b → false"]],
  ["if (!(a && b)) return;", ["!(a && b) → false", "a → true", "b → true"]],
  ["while (a) step();", ["a → false"]],
  ["for (let i = 0; i < n; i++) step();", []],
  ["const x = a ? 1 : 2;", ["a → true", "a → false"]],
  ["const isOld = a < b;", ["a < b → true", "a < b → false"]],
  ["all.filter((x) => kept.get(x));", ["kept.get(x) → true", "kept.get(x) → false"]],
  ["const x = { ...(a && { b }) };", ["a → true"]],
  ["const x = (name || 'none') + (a ?? b);", []],
  [
    "const x = a && (await isWhole());",
    ["a && (await isWhole()) → false", "a → true", "await isWhole() → true"],
  ],
  ["invariant(a < b, 'claim');", []],
  ["if (a) return; if (a) return;", ["a → false", "a (2) → false"]],
])("the mutants of %s", (body, names) => {
  const found = mutantsOf(`async function f() { ${body} }`).map(({ name }) => name);
  expect(found).toEqual(names.map((name) => `f: ${name}`));
});

test("a mutant equals its condition replaced in the text, and without one nothing changes", async () => {
  type Tree = number | { operator: string; parts: Tree[] };
  const { tree } = fc.letrec<{ tree: Tree }>((tie) => ({
    tree: fc.oneof(
      { maxDepth: 3 },
      fc.constant(0),
      fc.record({
        operator: fc.constantFrom("&&", "||", "!"),
        parts: fc.tuple(tie("tree"), tie("tree")),
      }),
    ),
  }));
  const values = fc.array(fc.boolean(), { minLength: 8, maxLength: 8 });
  let compared = 0;
  await fc.assert(
    fc.property(tree, values, (shape, v) => {
      let leaves = 0;
      const textOf = (node: Tree): string => {
        if (typeof node === "number") return `v[${leaves++}]`;
        if (node.operator === "!") return `!${textOf(node.parts[0]!)}`;
        return `(${node.parts.map(textOf).join(` ${node.operator} `)})`;
      };
      const source = `"照片 🙂"; ${textOf(shape)} ? "yes" : "no"`;
      const { text, mutants } = instrument("a.ts", source, 7);
      const run = (active: number): unknown =>
        runInNewContext(text, {
          v,
          $probe: (at: number, value: boolean) => (at === active >> 1 ? active % 2 === 1 : value),
        });
      expect(run(-1)).toBe(runInNewContext(source, { v }));
      const { id, name, forced } = mutants[v.filter(Boolean).length % mutants.length]!;
      const condition = name.slice("module: ".length, name.indexOf(" →"));
      if (condition.length > 80) return;
      expect(run(id)).toBe(runInNewContext(source.replace(condition, `${forced}`), { v }));
      compared++;
    }),
    { numRuns: 30 },
  );
  expect(compared).toBeGreaterThan(10);
});

const keeper = `class Keeper {
  #drop(): void { if (a) return; }
  keep(): boolean { const isOld = () => b < c; return isOld(); }
}`;

test("a mutant keeps its name and version through edits of other functions", () => {
  const [before] = mutantsOf(keeper);
  const [moved] = mutantsOf(`\n${keeper.replace("b < c", "b > c")}`);
  expect(moved).toEqual({ ...before, line: 3 });
  expect(mutantsOf(keeper.replace("return;", "return; erase();"))[0]!.version).not.toBe(
    before!.version,
  );
});

test("targets choose by folder, file and function, and a mistyped one is refused", () => {
  const all = [...mutantsOf(keeper, "src/a/b.ts"), ...mutantsOf(keeper, "src/ab/c.ts")];
  expect(inTargets(all, ["./src/a/"])).toEqual(all.slice(0, 5));
  expect(inTargets(all, ["src/a/b.ts:#drop", "src/a/b.ts:drop"])).toEqual(all.slice(0, 1));
  expect(inTargets(all, ["src/a/b.ts:keep"])).toEqual(all.slice(1, 5));
  expect(() => inTargets(all, ["src/a/b.ts:drop,kep"])).toThrow("src/a/b.ts:kep");
});

test("a sample follows its seed, and not the order of the files", () => {
  const all = Array.from({ length: 20 }, (_, file) => mutantsOf(keeper, `${file}.ts`)).flat();
  const drawn = sample(all, 10, "1").map(keyOf);
  expect(new Set(drawn).size).toBe(10);
  expect(sample(all.toReversed(), 10, "1").map(keyOf)).toEqual(drawn);
  expect(sample(all, 10, "2").map(keyOf)).not.toEqual(drawn);
});

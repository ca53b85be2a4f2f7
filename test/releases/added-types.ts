/** Finds what the public types have gained, by walking them beside those of a release. */
import { readFileSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import * as ts from "typescript/sync";

/** The steps that lead on from a type, such as `.name`, `(0)` or `()`, and the types behind them. */
type Step = readonly [name: string, type?: ts.Type | undefined];

/** Returns the shortest path to each new export, member, parameter and literal. */
export function addedTypes(release: string, current: string): string[] {
  const config = join(release, "tsconfig.json");
  const files = [release, current].flatMap(entriesOf).map(({ file }) => file);
  writeFileSync(config, JSON.stringify({ files, compilerOptions: { module: "nodenext" } }));
  const api = new ts.API({ cwd: release });
  try {
    const project = api.createSnapshot({ openProjects: [config] }).getProjects()[0]!;
    return compare(project.checker, exportsOf(project, release), exportsOf(project, current));
  } finally {
    api.close();
  }
}

function entriesOf(folder: string): { entry: string; file: string }[] {
  const { exports } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  return Object.entries<{ types: string }>(exports).map(([entry, { types }]) => ({
    entry: posix.join("coterie", entry),
    file: join(folder, types),
  }));
}

function exportsOf({ checker, program }: ts.Project, folder: string): Step[] {
  return entriesOf(folder).flatMap(({ entry, file }) => {
    const module = checker.getSymbolAtLocation(program.getSourceFile(file)!)!;
    return checker
      .getExportsOfModule(module)
      .flatMap((symbol): Step[] => [
        [`${entry} ${symbol.name}`, checker.getDeclaredTypeOfSymbol(symbol)],
        [`${entry} ${symbol.name}`, checker.getTypeOfSymbol(symbol)],
      ])
      .toSorted(([a], [b]) => a.localeCompare(b, "en"));
  });
}

function compare(checker: ts.Checker, oldExports: Step[], exports: Step[]): string[] {
  const added: string[] = [];
  const seen = new Set<string>();
  const queue = [{ path: "", before: oldExports, after: exports }];
  const typesAt = (steps: Step[], name: string): ts.Type[] =>
    steps.flatMap(([each, type]) => (each === name && type ? variantsOf(checker, type) : []));
  const next = (types: ts.Type[]): Step[] => types.flatMap((type) => [...stepsOf(checker, type)]);
  for (const { path, before, after } of queue) {
    for (const name of new Set(after.map(([each]) => each))) {
      const old = [...new Set(typesAt(before, name))];
      const now = [...new Set(typesAt(after, name))];
      const pair = [...old, ...now].map(({ id }) => id).join();
      if (!before.some(([each]) => each === name)) added.push(path + name);
      else if (!seen.has(pair)) {
        seen.add(pair);
        queue.push({ path: path + name, before: next(old), after: next(now) });
      }
    }
  }
  return added.toSorted();
}

/** Splits unions and intersections, and drops the types that lead nowhere. */
function variantsOf(checker: ts.Checker, type: ts.Type | undefined): ts.Type[] {
  if (type?.isTypeParameter()) return variantsOf(checker, checker.getBaseConstraintOfType(type));
  if (type?.isUnionType() || type?.isIntersectionType())
    return type.getTypes().flatMap((each) => variantsOf(checker, each));
  return type?.isObjectType() || type?.isStringLiteralType() ? [type] : [];
}

const isOurs = (symbol: ts.Symbol | undefined): boolean =>
  symbol?.declarations.every(({ path }) => path.includes("/dist/types/")) === true;

function* stepsOf(checker: ts.Checker, type: ts.Type): Generator<Step> {
  if (type.isStringLiteralType()) {
    yield [` = ${type.value}`];
    return;
  }
  if (type.isTypeReference() && !isOurs(type.getSymbol())) {
    yield* checker.getTypeArguments(type).map((inner): Step => ["<>", inner]);
    return;
  }
  for (const member of checker.getPropertiesOfType(type).filter(isOurs)) {
    // The compiler numbers the names of symbols and of private fields.
    const name = member.name.replace(/@\d+$/, "");
    if (!name.includes("#")) yield [`.${name}`, checker.getTypeOfSymbol(member)];
  }
  for (const { valueType } of checker.getIndexInfosOfType(type)) yield ["[]", valueType];
  const kinds = [ts.SignatureKind.Call, ts.SignatureKind.Construct];
  for (const signature of kinds.flatMap((kind) => checker.getSignaturesOfType(type, kind))) {
    yield ["()", checker.getReturnTypeOfSignature(signature)];
    for (const [at, parameter] of signature.getParameters().entries())
      yield [`(${at})`, checker.getTypeOfSymbol(parameter)];
  }
}

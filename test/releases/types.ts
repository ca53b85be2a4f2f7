/** Compares the type declarations of a release with the current ones, by a program that the compiler checks. */
import { readFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";

/** `Lost` is a union of the paths that an old type has and a new one lacks. Private fields keep classes from being compared directly. */
const comparison = `
type Plain = string | number | bigint | boolean | null | undefined | void | Uint8Array | AbortSignal;
type Keys<T> = T extends unknown ? keyof T : never;
type At<T, K> = T extends unknown ? (K extends keyof T ? T[K] : never) : never;
type Wrapper<T> = readonly T[] | Promise<T> | AsyncIterable<T>;
type Inner<T> = T extends readonly (infer I)[] ? I : T extends Promise<infer I> ? I : T extends AsyncIterable<infer I> ? I : never;
type Fn = (...given: never) => unknown;
type Given<T> = T extends (...given: infer A) => unknown ? Omit<A, keyof unknown[]> : never;
type Result<T> = T extends (...given: never) => infer R ? R : never;
type Lost<Old, New, Path extends string, Depth extends 0[] = []> =
  Depth["length"] extends 6 ? never
  : unknown extends New ? never
  : [Old, Depth] extends [{ parseAsync: Fn }, [0, ...0[]]] ? never // each method of a command returns it again
  : Old extends void ? never
  : Old extends Plain ? (Old extends New ? never : Path)
  : Old extends Fn ? [Extract<New, Fn>] extends [never] ? Path
    : Lost<Given<Old>, Given<New>, \`\${Path} argument\`, [...Depth, 0]> | Lost<Result<Old>, Result<New>, \`\${Path}()\`, [...Depth, 0]>
  : Old extends Wrapper<unknown> ? Lost<Inner<Old>, Inner<New>, Path, [...Depth, 0]>
  : LostFields<Old, New, Path, Depth, keyof Old & string>;
type LostFields<Old, New, Path extends string, Depth extends 0[], K extends keyof Old & string> =
  K extends Keys<New>
    ? K extends "request" | "requestBytes" | "stream" | "streamBytes" ? never // the routes are compared one by one
      : Lost<Old[K], At<New, K>, \`\${Path}.\${K}\`, [...Depth, 0]>
    : \`\${Path}.\${K}\`;
`;

/** `folder` has the package.json and the declarations of the release. */
export function comparisonProgram(folder: string, surface: readonly string[]): string {
  const { exports } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  const checks = Object.entries<{ types: string }>(exports).flatMap(([entry, { types }]) => {
    const file = join(folder, types);
    const [old, current] = [file.replace(/d\.ts$/, "js"), posix.join("coterie", entry)].map(
      (name) => `import(${JSON.stringify(name)})`,
    );
    return [
      ...surface
        .flatMap((fact) => (fact.startsWith(`export ${entry} `) ? fact.split(" ")[2]! : []))
        .map((name) => `Lost<typeof ${old}.${name}, typeof ${current}.${name}, "${name}">`),
      ...typesIn(file).map((name) => `Lost<${old}.${name}, ${current}.${name}, "${name}">`),
    ];
  });
  return [
    comparison,
    ...checks.map((check, index) => `export const kept${index}: never = null! as ${check};`),
  ].join("\n");
}

/** Lists the exports and paths that the compiler's complaints about that program name. Throws for any other complaint. */
export function lostIn(output: string): string {
  const lost = output.split("\n").flatMap((line) => {
    // A missing export is reported by name, and then once more as `any`.
    if (!/^\S/.test(line) || line.includes("Type 'any' is not")) return [];
    const missing = /(?:no exported member(?: named)?|Property) '(\w+)'/.exec(line);
    const paths = /Type '(".*")' is not assignable to type 'never'/.exec(line);
    if (missing ?? paths) return missing?.[1] ?? paths![1]!.slice(1, -1).split('" | "');
    throw new Error(line);
  });
  // Most members can be reached in many ways, so each gets one line.
  const byMember = Map.groupBy(new Set(lost), (path) => path.split(".").at(-1));
  const lines = Array.from(byMember.values(), (paths) => {
    const [shortest] = paths.toSorted((a, b) => a.length - b.length || a.localeCompare(b, "en"));
    return paths.length > 1 ? `${shortest} and ${paths.length - 1} more\n` : `${shortest}\n`;
  });
  return lines.toSorted().join("");
}

/** The types that a declaration file exports, with `never` for each parameter that has no default. */
function typesIn(file: string): string[] {
  const text = readFileSync(file, "utf8");
  const own = Array.from(
    text.matchAll(/^export (?:type|interface|declare class) (\w+)(<[^=>]*>)?/gm),
    ([, name, parameters = ""]) => name + parameters.replaceAll(/[^<,>]+/g, "never"),
  );
  const passedOn = [
    ...text.matchAll(/^export (?:type )?(\*|\{[^}]*\}) from "(\..*)\.[jt]s"/gm),
  ].flatMap(([, names, path]) => {
    const all = typesIn(join(dirname(file), `${path}.d.ts`));
    return names === "*"
      ? all
      : all.filter((name) => names!.split(/\W+/).includes(name.split("<")[0]!));
  });
  return [...own, ...passedOn];
}
